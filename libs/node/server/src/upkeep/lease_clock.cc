#include "upkeep/lease_clock.h"

#include "truss/apply/log_request.h"

/// Each tick expires leases in three steps. expire() chooses the cutoff time, allowing for stalls,
/// in which this process did not run. confirm_and_revoke() has a quorum confirm this leader, and
/// revoke_batch() proposes the revocations. A full batch starts the next one when it is applied.
namespace truss::server {

void LeaseClock::tick() {
  ++ticks_;
  expire();
  checkpoint_batch();
}

/// Returns a callback that runs `step` after a successful proposal, unless a tick came first.
ApplyCallback LeaseClock::then(void (LeaseClock::*step)()) {
  return [this, step, ticks = ticks_](const Result<ApplyResponse>& applied) {
    if (!applied) return;
    p_.executor.post([this, step, ticks] {
      if (ticks == ticks_) (this->*step)();
    });
  };
}

/// Extends the leases by the length of new stalls, and returns the time up to which leases may
/// expire. Returns nullopt during a stall, whose length is not known yet.
std::optional<MonoTime> LeaseClock::account_for_stalls() {
  const Config& config = p_.member.config;
  const MonoTime now = p_.member.clock().now();
  const MonoTime ticked{Duration(p_.member.status.ticked_at.load())};
  if (now - ticked > config.heartbeat_interval + config.election_timeout) return std::nullopt;
  const auto [last, credits] = p_.member.status.stalls.take_report();
  if (p_.member.status.is_leader) {
    for (const auto& [time, renewed_since] : credits) p_.lessor.credit(time, renewed_since);
  }
  // After a stall, clients and peers get an election timeout to reconnect and to renew.
  return now - last.ended < config.election_timeout ? last.began : now;
}

void LeaseClock::expire() {
  const raft::Term term(p_.member.status.term.load());
  const auto cutoff = account_for_stalls();
  if (!cutoff || !p_.member.status.is_leader || !p_.lessor.has_expired(*cutoff)) return;
  const Sweep sweep{term, *cutoff};
  if (p_.member.awake()) return confirm_and_revoke(sweep);
  // Renewals that arrived during a short pause may still be waiting in the sockets.
  p_.executor.post_at(p_.member.clock().now() + p_.member.config.heartbeat_interval / 4,
                      [this, sweep] { confirm_and_revoke(sweep); });
}

void LeaseClock::confirm_and_revoke(Sweep sweep) {
  p_.proposer.confirm_leader([this, sweep](const Result<>& confirmed) {
    if (confirmed) p_.executor.post([this, sweep] { revoke_batch(sweep); });
  });
}

void LeaseClock::revoke_batch(Sweep sweep) {
  if (!p_.member.status.is_leader || p_.member.status.term != sweep.term.value()) return;
  auto expired = p_.lessor.take_expired(lease::kExpiredPerTick, sweep.cutoff);
  const bool full = expired.size() == lease::kExpiredPerTick;
  // A second revocation could hit a new lease that has the same ID.
  std::erase_if(expired, [this](lease::LeaseId id) {
    return p_.leases.is_being_revoked(static_cast<std::int64_t>(id));
  });
  if (full && expired.empty()) return expire();
  for (std::size_t i = 0; i < expired.size(); ++i) {
    p_.member.status.leases_expired.fetch_add(1, std::memory_order_relaxed);
    const bool fills_batch = full && i + 1 == expired.size();
    p_.leases.revoke_expired(expired[i], sweep.term,
                             fills_batch ? then(&LeaseClock::expire)
                                         : ApplyCallback([](const Result<ApplyResponse>&) {}));
  }
}

void LeaseClock::checkpoint_batch() {
  const raft::Term term(p_.member.status.term.load());
  if (!p_.member.status.is_leader || !p_.member.awake()) return;
  const auto due = p_.lessor.due_checkpoints();
  if (due.empty()) return;
  const std::string body = encode_body(LeaseCheckpointRequest{due});
  const bool full = due.size() == lease::kCheckpointBatch;
  p_.proposer.propose(Op::kLeaseCheckpoint, body, {},
                      full ? then(&LeaseClock::checkpoint_batch)
                           : ApplyCallback([](const Result<ApplyResponse>&) {}),
                      {.leader_term = term});
}

}  // namespace truss::server
