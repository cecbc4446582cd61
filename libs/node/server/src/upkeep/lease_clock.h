#pragma once

#include "serve/lease_requests.h"

namespace truss::server {

/// On the leader, revokes expired leases and checkpoints the remaining TTL of the others. It
/// proposes one batch at a time, as fast as the log accepts them, so a backlog of any size delays a
/// client's write by at most one batch. Lives on: upkeep executor.
class LeaseClock {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;
    Proposer& proposer;
    LeaseRequests& leases;
    lease::Lessor& lessor;
  };
  explicit LeaseClock(Parts parts) : p_(parts) {}

  void tick();

 private:
  void expire();
  void revoke_batch();
  void checkpoint_batch();
  /// Returns the callback for a batch's last proposal. It runs `step` when the proposal is applied,
  /// unless another tick has happened since.
  ApplyCallback then(void (LeaseClock::*step)());

  const Parts p_;
  std::uint64_t ticks_ = 0;
};

}  // namespace truss::server
