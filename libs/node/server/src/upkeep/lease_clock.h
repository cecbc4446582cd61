#pragma once

#include "serve/lease_requests.h"

namespace truss::server {

/// On the leader, revokes expired leases and checkpoints the remaining TTL of the others. It
/// proposes one batch at a time, as fast as the log accepts them, so a backlog of any size delays a
/// client's write by at most one batch.
///
/// A lease is revoked only by a leader that could have received its renewal: the leader has a
/// quorum, its stalls do not count toward the TTL, and its decision is void after its term.
///
/// Lives on: upkeep executor.
class LeaseClock {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    Proposer& proposer;
    LeaseRequests& leases;
    lease::Lessor& lessor;
  };
  explicit LeaseClock(Dependencies dependencies) : p_(dependencies) {}

  void tick();

 private:
  /// The decision of the leader of `term` to revoke the leases whose time was up at `cutoff`.
  struct Sweep {
    raft::Term term;
    MonoTime cutoff;
  };

  std::optional<MonoTime> account_for_stalls();
  void expire();
  void confirm_and_revoke(Sweep sweep);
  void revoke_batch(Sweep sweep);
  void checkpoint_batch();
  /// Returns the callback for a batch's last proposal. It runs `step` when the proposal is applied,
  /// unless another tick has happened since.
  ApplyCallback then(void (LeaseClock::*step)());

  const Dependencies p_;
  std::uint64_t ticks_ = 0;
};

}  // namespace truss::server
