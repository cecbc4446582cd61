#include "consensus/raft_loop.h"

/// What the raft loop does about full disks. See docs/decisions/0016-full-disk.md.
namespace truss::server {

void RaftLoop::enable_space_gate(raft::Index stored, std::function<void()> remeasure) {
  space_gate_.enable(std::move(remeasure));
  const raft::Index first = std::max(stored + 1, storage_->first_index());
  if (first > storage_->last_index()) return;
  std::vector<raft::Entry> unstored;
  (void)storage_->entries(first, storage_->last_index() + 1, UINT64_MAX, unstored);
  space_gate_.appended(unstored);
}

/// A full leader keeps the puts of other members for its successor. Returns whether any entry is
/// left for raft.
bool RaftLoop::admit_forwarded(raft::Message& message) {
  if (soft_.leader != self_) return true;
  std::vector<raft::Entry> refused = space_gate_.remove_refused(message.entries);
  if (refused.empty()) return true;
  if (forwarded_.has_room() && admission_.awaits_failover()) {
    raft::Message held = message;
    held.entries = std::move(refused);
    forwarded_.hold(std::move(held));
  }
  return !message.entries.empty();
}

/// The peer's response to the snapshot moves its progress forward, as a response to an append does.
void RaftLoop::offer_snapshot(raft::NodeId peer) {
  run([this, peer] {
    if (soft_.role != raft::Role::kLeader) return;
    raft::Message message;
    message.type = raft::MessageType::kSnap;
    message.from = self_;
    message.to = peer;
    message.term = node_->basic_status().hard_state.term;
    message.snapshot.metadata.index = applied_;
    divert_snapshot(std::move(message));
  });
}

}  // namespace truss::server
