#include "consensus/replication/log_retention.h"

#include <algorithm>
#include <utility>

#include "truss/common/check.h"

namespace truss::server {
namespace {

/// The number of entries between in-memory snapshots, as in etcd 3.6 and later.
constexpr std::uint64_t kMemorySnapshotEvery = 100;
/// The limit on entries that stay in memory although no member is known to need them.
constexpr std::uint64_t kUnneededLogBytes = 16 << 20;
/// A cluster of one keeps few entries, because a new member can start from its database.
constexpr std::uint64_t kEntriesKeptAlone = 500;
/// Many entries pile up while a snapshot is sent, and freeing them at once would delay heartbeats.
constexpr std::uint64_t kMaxEntriesPerCompaction = 20'000;

/// Whether the log is complete, and an earlier process has continued it after the bootstrap.
bool has_inherited_history(const raft::MemoryStorage& log) {
  return log.first_index() == raft::Index{1} &&
         log.term(log.last_index()).value_or(raft::Term()) > kBootstrapTerm;
}

}  // namespace

LogRetention::LogRetention(const ThisMember& member, raft::MemoryStorage& log, raft::Index snapshot)
    : member_(member),
      log_(log),
      snapshot_(snapshot),
      must_drop_first_entry_(has_inherited_history(log)) {}

std::uint64_t LogRetention::max_bytes() const {
  return std::min(member_.config.snapshot_catchup_bytes, kUnneededLogBytes);
}

void LogRetention::install(const raft::Snapshot& snapshot) {
  (void)log_.apply_snapshot(snapshot);
  snapshot_ = std::max(snapshot_, snapshot.metadata.index);
}

void LogRetention::record_saved(const raft::Snapshot& snapshot, const raft::ConfState& conf) {
  const raft::Index index = snapshot.metadata.index;
  (void)log_.create_snapshot(index, snapshot.metadata.conf_state, snapshot.data);
  snapshot_ = std::max(snapshot_, index);
  release_before(index, conf);
}

/// Raft needs no data in the snapshot, because the snapshot for a peer is made when it is sent.
bool LogRetention::note_applied(const raft::RawNode& node, const raft::ConfState& conf,
                                raft::Index applied) {
  // Entries can be applied before they are durable here. Beyond the stored commit index, the log
  // may still end early or hold entries that have been replaced.
  raft::Index index = std::min(applied, log_.hard_state().commit);
  if (index <= snapshot_) return false;
  if (std::exchange(must_drop_first_entry_, false)) {
    compact_to_ = std::max(compact_to_, raft::Index{1});
  } else if (index - snapshot_ <= kMemorySnapshotEvery && log_.payload_bytes() <= max_bytes()) {
    return false;
  }
  TRUSS_CHECK(index <= log_.last_index(), "the log would be compacted beyond its synced entries");
  snapshot_ = index;
  (void)log_.create_snapshot(index, conf, SharedBytes());
  // Before etcd 3.6, only a snapshot on disk lets a leader drop entries that a follower needs.
  if (member_.level < CompatLevel::k36) {
    index = std::min(index, node.known_to_all().value_or(index));
  }
  release_before(index, conf);
  return true;
}

/// Lets compact() drop the entries before `snapshot`, except for those that a slow follower may
/// need.
void LogRetention::release_before(raft::Index snapshot, const raft::ConfState& conf) {
  const bool alone = conf.voters.size() == 1 && conf.voters.front() == member_.id &&
                     conf.voters_outgoing.empty() && conf.learners.empty() &&
                     conf.learners_next.empty();
  std::uint64_t keep = member_.config.snapshot_catchup_entries;
  if (alone) keep = std::min(keep, kEntriesKeptAlone);
  if (snapshot.value() > keep) compact_to_ = std::max(compact_to_, snapshot - keep);
}

/// Compacts the log in three steps, and never beyond `most`:
/// 1. Up to `compact_to_`, but not beyond `floor`, after which a snapshot in transit needs entries.
/// 2. If the log is still large, applied entries go until it fits the hard limit `max_log_bytes`.
/// 3. Entries that all members have go until the log fits max_bytes().
void LogRetention::compact(const raft::RawNode& node, raft::Index applied) {
  const raft::Index most = log_.first_index() + kMaxEntriesPerCompaction;
  const auto floor = sends_.floor(member_.clock().now());
  const raft::Index to = std::min({compact_to_, floor.value_or(compact_to_), most});
  if (to >= log_.first_index()) (void)log_.compact(to);
  if (log_.payload_bytes() <= max_bytes()) return;
  log_.shed(std::min({applied, snapshot_, most}), member_.config.max_log_bytes);
  const raft::Index all = node.known_to_all().value_or(applied);
  log_.shed(std::min({all, applied, snapshot_, floor.value_or(all), most}), max_bytes());
}

}  // namespace truss::server
