#include "consensus/raft_loop.h"
#include "truss/server/errors.h"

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

void RaftLoop::reject_without_space(std::vector<ProposalQueue::Proposal>& proposals) {
  std::erase_if(proposals, [this](const ProposalQueue::Proposal& proposal) {
    if (space_gate_.admit_proposal(proposal.data.view())) return false;
    waiters_.answer(proposal.id, Unexpected(errors::no_space()));
    return true;
  });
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
