#include "consensus/replication/log_retention.h"

#include <algorithm>
#include <iterator>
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
/// A receiver of a snapshot responds to heartbeats. After this many election timeouts of silence,
/// its transfer counts as stalled. By default, that is the read timeout of peer connections.
constexpr std::uint64_t kSilentElectionTimeouts = 5;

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

std::vector<LogRetention::Receiver> LogRetention::receivers(const raft::RawNode& node) const {
  if (sends_.empty()) return {};
  std::vector<Receiver> found;
  const std::uint64_t patience = kSilentElectionTimeouts * member_.config.election_ticks();
  for (const raft::PeerStatus& peer : node.status().peers) {
    const raft::Progress& progress = peer.progress;
    const auto sent = sends_.floor_of(progress.id);
    if (!sent) continue;
    const raft::Index floor = std::max(*sent, progress.match);
    if (floor + 1 >= log_.first_index())
      found.push_back({progress.id, floor, progress.silent_ticks < patience});
  }
  return found;
}

bool LogRetention::has_spare_memory() {
  const std::uint64_t bytes = log_.payload_bytes();
  const std::uint64_t before = std::min(bytes, std::exchange(checked_bytes_, bytes));
  return member_.env.has_spare_memory && member_.env.has_spare_memory(bytes - before);
}

/// Drops entries up to `last` until the log fits `max_log_bytes`. While memory is spare, it keeps
/// those that the receiver of a snapshot needs next, which would otherwise need another snapshot.
/// Once the first of them is gone, the member is no longer a receiver, so the warning comes once.
void LogRetention::shed_to_hard_limit(const raft::RawNode& node, raft::Index last) {
  const std::uint64_t bytes = log_.payload_bytes();
  const std::uint64_t limit = member_.config.max_log_bytes;
  if (bytes <= limit) return;
  const std::vector<Receiver> waiting = receivers(node);
  const bool is_spare = !waiting.empty() && has_spare_memory();
  for (const Receiver& receiver : waiting) {
    if (is_spare && receiver.responds) last = std::min(last, receiver.floor);
  }
  log_.shed(last, limit);
  for (const Receiver& receiver : waiting) {
    if (receiver.floor + 1 >= log_.first_index()) continue;
    warn_dropped(receiver.id,
                 receiver.responds
                     ? "the writes during the transfer do not fit into the memory limit; raise the "
                       "limit or --snapshot-send-rate, or write less"
                     : "the member has stopped responding",
                 bytes);
  }
}

void LogRetention::warn_dropped(raft::NodeId peer, std::string_view reason,
                                std::uint64_t bytes_before) const {
  member_.logger().warn(
      "dropped raft entries that a member needs after its snapshot, so it will need another one",
      {{"remote-peer-id", id_text(peer)},
       {"reason", reason},
       {"raft-log-bytes", bytes_before},
       {"kept-bytes", log_.payload_bytes()}});
}

void LogRetention::warn_about_late_receivers(const raft::RawNode& node,
                                             std::uint64_t bytes_before) {
  if (late_.empty()) return;
  const auto peers = node.status().peers;
  std::erase_if(late_, [&](const Receiver& late) {
    const auto peer =
        std::ranges::find(peers, late.id, [](const auto& p) { return p.progress.id; });
    if (peer == peers.end() || peer->progress.match >= snapshot_) return true;
    if (std::max(late.floor, peer->progress.match) + 1 >= log_.first_index()) return false;
    warn_dropped(late.id,
                 "the member has not caught up within 30 s after the transfer; check its disk and "
                 "its network, or write less",
                 bytes_before);
    return true;
  });
}

/// Compacts the log in three steps, and never beyond `most`:
/// 1. Up to `compact_to_`, but not beyond `floor`, after which a snapshot in transit needs entries.
/// 2. If the log is still large, applied entries go; see shed_to_hard_limit().
/// 3. Entries that all members have go until the log fits max_bytes().
void LogRetention::compact(const raft::RawNode& node, raft::Index applied) {
  const raft::Index most = log_.first_index() + kMaxEntriesPerCompaction;
  const MonoTime now = member_.clock().now();
  for (const raft::NodeId id : sends_.expiring(now)) {
    std::ranges::copy_if(receivers(node), std::back_inserter(late_),
                         [id](const Receiver& receiver) { return receiver.id == id; });
  }
  const std::uint64_t bytes = log_.payload_bytes();
  const auto floor = sends_.floor(now);
  const raft::Index to = std::min({compact_to_, floor.value_or(compact_to_), most});
  if (to >= log_.first_index()) (void)log_.compact(to);
  if (log_.payload_bytes() > max_bytes()) {
    shed_to_hard_limit(node, std::min({applied, snapshot_, most}));
    const raft::Index all = node.known_to_all().value_or(applied);
    log_.shed(std::min({all, applied, snapshot_, floor.value_or(all), most}), max_bytes());
  }
  warn_about_late_receivers(node, bytes);
}

}  // namespace truss::server
