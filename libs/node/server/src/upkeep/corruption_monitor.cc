#include "upkeep/corruption_monitor.h"

#include <functional>
#include <utility>

#include "upkeep/corrupt_alarm.h"

/// There are two independent checks:
/// - check_data() hashes this member's data, asks the peers for their hashes at that revision,
///   hashes again after a linearizable read (look_again()), and compares the results.
/// - check_compactions() compares the hashes of recent compactions, one compaction at a time.
namespace truss::server {

void CorruptionMonitor::query_others(const mvcc::HashKv& own, Comparison compare,
                                     DecisiveHash decisive) {
  poll_hashes(member_.env.queries, member_.other_members(), member_.cluster, own.hash_revision,
              member_.config.request_timeout(),
              continue_on(executor_, std::bind_front(compare, this, own)), std::move(decisive));
}

void CorruptionMonitor::retry() {
  if (data_check_due_) check_data();
}

void CorruptionMonitor::check_data() {
  data_check_due_ = member_.status.leader == 0;
  if (!may_check() || std::exchange(checking_data_, true)) return;
  maintenance_.hash_kv(0, continue_on(executor_, [this](const Result<mvcc::HashKv>& own) {
                         own ? query_others(*own, &CorruptionMonitor::look_again,
                                            differs_from(*own))
                             : give_up(own.error());
                       }));
}

/// A member that seems ahead may just be faster. Compare again after a linearizable read.
void CorruptionMonitor::look_again(const mvcc::HashKv& before,
                                   const std::vector<PeerHash>& others) {
  const auto compare = [this, before, others](const Result<mvcc::HashKv>& after) {
    after ? compare_data(before, *after, others) : give_up(after.error());
  };
  proposer_.linearizable_read_notify(continue_on(executor_, [this, compare](const Result<>& read) {
    read ? maintenance_.hash_kv(0, continue_on(executor_, compare)) : give_up(read.error());
  }));
}

void CorruptionMonitor::compare_data(const mvcc::HashKv& before, const mvcc::HashKv& after,
                                     const std::vector<PeerHash>& others) {
  checking_data_ = false;
  failures_ = 0;
  std::uint64_t checked = 0;
  for (const PeerHash& other : others) checked += other.answer ? 1 : 0;
  const auto verdict = judge_hashes(member_.id, before, after, others);
  if (!verdict) {
    return member_.logger().info("finished peer corruption check",
                                 {{"number-of-peers-checked", checked}});
  }
  member_.logger().error(
      "members have different data; raising the CORRUPT alarm (see docs/guides/troubleshooting.md)",
      {{"member-id", id_text(verdict->member)}, {"reason", verdict->why}});
  divergence_.compare_at(before.hash_revision);
  raise_alarm(verdict->member);
}

/// Ends a failed data check. retry() repeats it, but only twice before the next regular check.
void CorruptionMonitor::give_up(const Error& why) {
  constexpr int kAttemptsPerPeriod = 3;  // Each attempt reads the whole database.
  data_check_due_ = ++failures_ % kAttemptsPerPeriod != 0;
  checking_data_ = false;
  member_.logger().warn("failed hash KV check", {{"error", why.message}});
}

void CorruptionMonitor::check_compactions() {
  if (!may_check() || checking_compactions_) return;
  left_ = store_.compaction_hashes(checked_);
  if (left_.empty()) return;
  newest_ = left_.back().hash_revision;
  request_next_compaction();
}

/// Compares compactions from newest to oldest, until it finds one that all members have completed.
void CorruptionMonitor::request_next_compaction() {
  checking_compactions_ = !left_.empty() && !member_.stopping;
  if (checking_compactions_) {
    // Every answer counts, because the alarm names each member outside the majority.
    query_others(left_.back(), &CorruptionMonitor::compare_compaction, nullptr);
    return left_.pop_back();
  }
  // A member whose compaction was interrupted has no hash for it, so the same compaction may be
  // checked repeatedly without a result. It is logged only once.
  if (std::exchange(reported_, newest_) == newest_) return;
  member_.logger().info("finished compaction hash check",
                        {{"revision", newest_}, {"checked-revision", checked_}});
}

void CorruptionMonitor::compare_compaction(const mvcc::HashKv& own,
                                           const std::vector<PeerHash>& others) {
  checking_compactions_ = false;
  const CompactionVerdict verdict = judge_compaction(member_.id, own, others);
  for (const raft::NodeId member : verdict.differing) {
    member_.logger().error("Detected compaction hash mismatch",
                           {{"member-id", id_text(member)},
                            {"revision", own.hash_revision},
                            {"leader-hash", std::uint64_t{own.hash}}});
    raise_alarm(member);
  }
  if (!verdict.differing.empty()) return;
  if (verdict.compared == others.size()) {
    checked_ = own.hash_revision;
    reported_ = 0;
    left_.clear();
  }
  request_next_compaction();
}

/// Up to level 3.5, the alarm names no member.
void CorruptionMonitor::raise_alarm(raft::NodeId member) {
  propose_corrupt_alarm(proposer_, member_.level < CompatLevel::k36 ? raft::kNoNode : member);
}

}  // namespace truss::server
