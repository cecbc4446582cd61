#include <algorithm>

#include "consensus/raft_loop.h"

/// Snapshots on the raft thread: sent and received beside the other messages, and what they allow
/// to forget of the log in memory.
namespace truss::server {

void RaftLoop::divert_snapshot(raft::Message message) {
  const raft::NodeId peer = message.to;
  if (!snapshot_sends_.may_begin(peer, clock_.now())) {
    return run([this, peer] { node_->report_snapshot(peer, false); });
  }
  snapshot_sends_.began(peer, message.snapshot.metadata.index);
  if (machine_->send_snapshot(std::move(message))) return;
  logger_.warn("dropped an outgoing snapshot because too many snapshots are waiting to be sent",
               {{"to", id_text(peer)}});
  report_snapshot(peer, false);
}

void RaftLoop::report_snapshot(raft::NodeId peer, bool delivered) {
  run([this, peer, delivered] {
    snapshot_sends_.ended(peer, delivered, clock_.now());
    if (!delivered) node_->report_unreachable(peer);
    node_->report_snapshot(peer, delivered);
  });
}

/// Entries before the newest snapshot that stay in memory: for followers, if there are any. Whoever
/// joins a cluster of one may well begin with its database.
std::uint64_t RaftLoop::kept_entries() const {
  constexpr std::uint64_t kKeptAlone = 500;
  const bool alone = sole_voter() && conf_.learners.empty() && conf_.learners_next.empty();
  return alone ? std::min(retention_.keep, kKeptAlone) : retention_.keep;
}

void RaftLoop::snapshot_saved(raft::Snapshot snapshot) {
  run([this, snapshot = std::move(snapshot)] {
    const raft::Index index = snapshot.metadata.index;
    (void)storage_->create_snapshot(index, snapshot.metadata.conf_state, snapshot.data);
    memory_snapshot_ = std::max(memory_snapshot_, index);
    const std::uint64_t keep = kept_entries();
    if (index.value() > keep) compact_to_ = std::max(compact_to_, index - keep);
    compact_log();
  });
}

/// Entries can be applied before they are durable here. Beyond the stored commit index, the storage
/// may still end early or hold entries that have been replaced.
raft::Index RaftLoop::durably_applied() const {
  return std::min(applied_, storage_->hard_state().commit);
}

/// The log in memory is short: a snapshot without data is enough for raft, since what is sent is
/// made afresh.
void RaftLoop::note_memory_snapshot() {
  raft::Index done = durably_applied();
  const std::uint64_t fresh = done > memory_snapshot_ ? done - memory_snapshot_ : 0;
  const bool heavy = storage_->payload_bytes() > retention_.bytes;
  if (fresh == 0 || (fresh <= retention_.every && !heavy)) return;
  memory_snapshot_ = done;
  (void)storage_->create_snapshot(done, conf_, SharedBytes());
  if (retention_.wait_for_all) done = std::min(done, node_->known_to_all().value_or(done));
  const std::uint64_t keep = kept_entries();
  if (done.value() > keep) compact_to_ = std::max(compact_to_, done - keep);
  compact_log();
}

/// Drops old entries from memory, a portion per tick. Many pile up while a snapshot is sent, and
/// freeing them at once would delay heartbeats.
void RaftLoop::compact_log() {
  constexpr std::uint64_t kMostEntries = 20'000;
  const raft::Index most = storage_->first_index() + kMostEntries;
  const auto floor = snapshot_sends_.floor(clock_.now());
  const raft::Index to = std::min({compact_to_, floor.value_or(compact_to_), most});
  if (to >= storage_->first_index()) (void)storage_->compact(to);
  if (storage_->payload_bytes() <= retention_.bytes) return;
  const raft::Index all = node_->known_to_all().value_or(applied_);
  storage_->shed(std::min({all, applied_, memory_snapshot_, floor.value_or(all), most}),
                 retention_.bytes);
}

}  // namespace truss::server
