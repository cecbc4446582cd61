#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "truss/common/clock.h"
#include "truss/raft/types.h"
#include "truss/server/request_origin.h"

namespace truss::server {

/// The origin of a request: who is charged for it, and whether they still want it. The default
/// value stands for the member itself, which always does. A copy allocates nothing. Thread: any.
struct Requester {
  /// Becomes true when the client cancels the call or its connection closes. May be null.
  std::shared_ptr<const std::atomic<bool>> gone = nullptr;
  MonoTime deadline = MonoTime::max();
  /// If not zero, the request is a decision of this member as the leader of that term. It is never
  /// forwarded to another leader or proposed in another term.
  raft::Term leader_term{};
  /// Learns the outcome of a proposal, even after the client has left. May be null.
  std::shared_ptr<RequestOrigin> origin = nullptr;
  /// Hashes of the client's name and of its connection. A request of client 0 needs no admission.
  std::uint64_t client = 0;
  std::uint64_t connection = 0;
  /// The time that applying the request is expected to take beyond what its size suggests.
  Duration work{0};
  /// If not null, receives the time that the request waits for admission, before it starts.
  Duration* throttled = nullptr;

  bool has_left(MonoTime now) const {
    return now >= deadline || (gone != nullptr && gone->load(std::memory_order_relaxed));
  }
};

}  // namespace truss::server
