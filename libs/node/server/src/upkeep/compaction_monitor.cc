#include "upkeep/compaction_monitor.h"

#include <utility>

namespace truss::server {

void CompactionMonitor::check() {
  if (busy_ || !member_.status.is_leader || member_.stopping) return;
  left_ = store_.compaction_hashes(checked_);
  if (left_.empty()) return;
  newest_ = left_.back().hash_revision;
  busy_ = true;
  ask_next();
}

/// Compares compactions from newest to oldest, until it finds one that all members have completed.
void CompactionMonitor::ask_next() {
  if (left_.empty() || member_.stopping) return finish();
  const mvcc::HashKv own = left_.back();
  left_.pop_back();
  poll_hashes(
      member_.env.queries, member_.other_members(), member_.cluster, own.hash_revision,
      member_.config.request_timeout(), [this, own](std::vector<PeerHash> others) {
        executor_.post([this, own, others = std::move(others)] { compare_hashes(own, others); });
      });
}

void CompactionMonitor::compare_hashes(const mvcc::HashKv& own,
                                       const std::vector<PeerHash>& others) {
  const CompactionVerdict verdict = judge_compaction(member_.id, own, others);
  if (!verdict.differing.empty()) {
    busy_ = false;
    for (const raft::NodeId member : verdict.differing) {
      member_.logger().error("Detected compaction hash mismatch",
                             {{"member-id", id_text(member)},
                              {"revision", own.hash_revision},
                              {"leader-hash", std::uint64_t{own.hash}}});
      proposer_.raise_corrupt(member);
    }
    return;
  }
  if (verdict.compared < others.size()) return ask_next();
  checked_ = own.hash_revision;
  reported_ = 0;
  finish();
}

/// A member whose compaction was interrupted has no hash for it, so the same compaction may be
/// checked repeatedly without a result. It is logged only once.
void CompactionMonitor::finish() {
  busy_ = false;
  if (std::exchange(reported_, newest_) == newest_) return;
  member_.logger().info("finished compaction hash check",
                        {{"revision", newest_}, {"checked-revision", checked_}});
}

}  // namespace truss::server
