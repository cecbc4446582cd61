#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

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
  /// Records the create revision of the key with which the call waits, or 0 if it does not wait.
  void set_key(std::uint64_t id, std::int64_t create_revision);
  /// Returns a call that waits with that key and is `suitable`. Returns null if there is none, and
  /// after close().
  std::shared_ptr<WaitingCall> find(std::int64_t create_revision,
                                    const std::function<bool(const WaitingCall&)>& suitable) const;
  /// Ends all calls. `idle` may be null, and runs when no call is left.
  void close(Task idle);

  GrantedKeys& granted() { return granted_; }

 private:
  struct Entry {
    std::weak_ptr<WaitingCall> call;
    std::int64_t create_revision = 0;
  };

  std::map<std::uint64_t, Entry> calls_;
  std::set<std::pair<std::int64_t, std::uint64_t>> by_key_;  ///< create revisions and IDs
  GrantedKeys granted_;
  Task idle_;
  std::uint64_t last_id_ = 0;
  bool closed_ = false;
};

}  // namespace truss::api
