#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "calls/method.h"

namespace truss::api {

/// The standard gRPC health service, by which clients choose their members. Thread: any.
class HealthService {
 public:
  void register_methods(MethodTable& table);
  /// Tells everybody who watches.
  void set_serving(bool serving);

 private:
  class Watch;
  void add(const std::shared_ptr<Watch>& watch);
  bool serving();

  std::mutex mutex_;  ///< guards those below
  bool serving_ = true;
  std::vector<std::weak_ptr<Watch>> watches_;
};

}  // namespace truss::api
