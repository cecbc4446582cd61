#pragma once

#include "serve/lease_requests.h"

namespace truss::server {

/// What the leader does as leases run out: it revokes the expired ones and logs the time that is
/// left to the others. Each goes batch after batch, as fast as the log takes them, so a backlog of
/// any size holds up a client's write by one batch at most. Lives on: upkeep executor.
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
  /// For the last proposal of a batch: once that is applied runs `step`, unless a tick has since.
  ApplyCallback then(void (LeaseClock::*step)());

  const Parts p_;
  std::uint64_t ticks_ = 0;
};

}  // namespace truss::server
