#include "upkeep/corruption_monitor.h"

namespace truss::server {

void CorruptionMonitor::check() {
  if (busy_ || !member_.status.is_leader || member_.stopping) return;
  busy_ = true;
  maintenance_.hash_kv(0, [this](Result<mvcc::HashKv> own) {
    executor_.post([this, own = std::move(own)] { own ? ask_others(*own) : give_up(own.error()); });
  });
}

void CorruptionMonitor::ask_others(const mvcc::HashKv& before) {
  poll_hashes(member_.env.queries, member_.other_members(), member_.cluster, before.hash_revision,
              member_.config.request_timeout(), [this, before](std::vector<PeerHash> others) {
                executor_.post([this, before, others = std::move(others)]() mutable {
                  look_again(before, std::move(others));
                });
              });
}

/// A member that seems ahead may just be faster. Compare again after a linearizable read.
void CorruptionMonitor::look_again(const mvcc::HashKv& before, std::vector<PeerHash> others) {
  proposer_.linearizable_read_notify(
      [this, before, others = std::move(others)](Result<> read) mutable {
        if (!read) return executor_.post([this, why = read.error()] { give_up(why); });
        maintenance_.hash_kv(
            0, [this, before, others = std::move(others)](Result<mvcc::HashKv> own) mutable {
              executor_.post([this, before, others = std::move(others), own = std::move(own)] {
                own ? judge(before, *own, others) : give_up(own.error());
              });
            });
      });
}

void CorruptionMonitor::judge(const mvcc::HashKv& before, const mvcc::HashKv& after,
                              const std::vector<PeerHash>& others) {
  busy_ = false;
  std::uint64_t checked = 0;
  for (const PeerHash& other : others) checked += other.answer ? 1 : 0;
  const auto verdict = judge_hashes(member_.id, before, after, others);
  if (!verdict) {
    return member_.logger().info("finished peer corruption check",
                                 {{"number-of-peers-checked", checked}});
  }
  member_.logger().error(
      "members have different data; raising the CORRUPT alarm (see docs/guides/repair.md)",
      {{"member-id", id_text(verdict->member)}, {"reason", verdict->why}});
  divergence_.suspect(before.hash_revision);
  proposer_.raise_corrupt(verdict->member);
}

void CorruptionMonitor::give_up(const Error& why) {
  busy_ = false;
  member_.logger().warn("failed hash KV check", {{"error", why.message}});
}

}  // namespace truss::server
