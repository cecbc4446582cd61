#pragma once

#include <atomic>
#include <memory>

#include "truss/common/clock.h"
#include "truss/raft/types.h"
#include "truss/server/request_origin.h"

namespace truss::server {

/// Tells whether the origin of a request still wants it to be proposed. The default value always
/// does. A copy allocates nothing. Thread: any.
struct Requester {
  /// Becomes true when the client cancels the call or its connection closes. May be null.
  std::shared_ptr<const std::atomic<bool>> gone = nullptr;
  MonoTime deadline = MonoTime::max();
  /// If not zero, the request is a decision of this member as the leader of that term. It is never
  /// forwarded to another leader or proposed in another term.
  raft::Term leader_term{};
  /// Learns the outcome of a proposal, even after the client has left. May be null.
  std::shared_ptr<RequestOrigin> origin = nullptr;

  /// Returns a copy that does not keep the origin alive.
  Requester without_origin() const { return {gone, deadline, leader_term}; }

  bool has_left(MonoTime now) const {
    return now >= deadline || (gone != nullptr && gone->load(std::memory_order_relaxed));
  }
};

}  // namespace truss::server
