#include "upkeep/lease_clock.h"

#include "truss/common/coding.h"

namespace truss::server {

void LeaseClock::tick() {
  ++ticks_;
  expire();
  checkpoint_batch();
}

ApplyCallback LeaseClock::then(void (LeaseClock::*step)()) {
  return [this, step, ticks = ticks_](const Result<ApplyResponse>& applied) {
    if (!applied) return;
    p_.executor.post([this, step, ticks] {
      if (ticks == ticks_) (this->*step)();
    });
  };
}

/// A leader that was suspended may have been replaced, and its leases may have been renewed
/// elsewhere. When in doubt, it asks a quorum before it revokes any lease.
void LeaseClock::expire() {
  if (!p_.member.status.is_leader) return;
  if (p_.member.awake()) return revoke_batch();
  p_.proposer.linearizable_read_notify([this](const Result<>& read) {
    if (read) p_.executor.post([this] { revoke_batch(); });
  });
}

void LeaseClock::revoke_batch() {
  if (!p_.member.status.is_leader) return;
  const auto expired = p_.lessor.take_expired();
  p_.member.status.leases_expired.fetch_add(expired.size(), std::memory_order_relaxed);
  for (std::size_t i = 0; i < expired.size(); ++i) {
    const bool fills_batch = i + 1 == lease::kExpiredPerTick;
    p_.leases.revoke_expired(expired[i], fills_batch
                                             ? then(&LeaseClock::expire)
                                             : ApplyCallback([](const Result<ApplyResponse>&) {}));
  }
}

void LeaseClock::checkpoint_batch() {
  if (!p_.member.status.is_leader || !p_.member.awake()) return;
  const auto due = p_.lessor.due_checkpoints();
  if (due.empty()) return;
  std::string body;
  for (const lease::Checkpoint& checkpoint : due) {
    std::string item;
    PbWriter(item).field_varint(1, static_cast<std::uint64_t>(checkpoint.id));
    PbWriter(item).field_varint(2, static_cast<std::uint64_t>(checkpoint.remaining_ttl));
    PbWriter(body).put_bytes(1, item);
  }
  const bool full = due.size() == lease::kCheckpointBatch;
  p_.proposer.propose(Op::kLeaseCheckpoint, body,
                      full ? then(&LeaseClock::checkpoint_batch)
                           : ApplyCallback([](const Result<ApplyResponse>&) {}));
}

}  // namespace truss::server
