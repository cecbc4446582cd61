#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "calls/method.h"

namespace truss::api {

/// The standard gRPC health service, which clients use to choose a member. Thread: any.
class HealthService {
 public:
  void register_methods(MethodTable& table);
  /// Sets the serving status and notifies all watchers.
  void set_serving(bool serving);
  /// While the member turns clients away, the status is NOT_SERVING regardless of set_serving().
  void set_draining(bool draining);

 private:
  class Watch;
  void add(const std::shared_ptr<Watch>& watch);
  bool serving();
  /// The caller holds `mutex_`.
  void tell_watchers();

  std::mutex mutex_;  ///< guards the fields below
  bool serving_ = true;
  bool draining_ = false;
  std::vector<std::weak_ptr<Watch>> watches_;
};

}  // namespace truss::api
