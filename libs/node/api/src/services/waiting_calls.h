#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "services/granted_keys.h"
#include "truss/common/executor.h"

namespace truss::api {

class WaitingCall;

/// The Lock and Campaign calls of a member, from their start until they have succeeded or have
/// withdrawn their keys. A shutdown ends them while the member can still write.
///
/// Lives on: the watch executor.
class WaitingCalls {
 public:
  /// Returns the ID for remove(), or 0 after close().
  std::uint64_t add(std::weak_ptr<WaitingCall> call);
  void remove(std::uint64_t id);
  /// Ends all calls. `idle` may be null, and runs when no call is left.
  void close(Task idle);

  GrantedKeys& granted() { return granted_; }

 private:
  std::map<std::uint64_t, std::weak_ptr<WaitingCall>> calls_;
  GrantedKeys granted_;
  Task idle_;
  std::uint64_t last_id_ = 0;
  bool closed_ = false;
};

}  // namespace truss::api
