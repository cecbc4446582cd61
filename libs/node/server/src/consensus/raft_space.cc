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

/// While the others have space, this member is about to send its clients to them. Until then, it
/// treats their puts like those of any other member's clients, and holds the puts that do not fit.
void RaftLoop::admit_proposals(std::vector<ProposalQueue::Proposal> proposals) {
  constexpr std::size_t kMostHeld = 1024;
  std::erase_if(proposals, [this](const ProposalQueue::Proposal& proposal) {
    const ByteView data = proposal.data.view();
    if (space_gate_.admit_proposal(data)) return false;
    if (member_.others_may_have_space() && space_gate_.admit_as_replicated(data)) return false;
    if (without_space_.size() < kMostHeld && awaits_failover()) {
      without_space_.push_back(proposal);
    } else {
      waiters_.answer(proposal.id, Unexpected(errors::no_space()));
    }
    return true;
  });
  proposals_.add(std::move(proposals));
}

/// A full leader keeps the puts of other members for its successor. Returns whether any entry is
/// left for raft.
bool RaftLoop::admit_forwarded(raft::Message& message) {
  if (soft_.leader != self_) return true;
  std::vector<raft::Entry> refused = space_gate_.remove_refused(message.entries);
  if (refused.empty()) return true;
  if (forwarded_.has_room() && awaits_failover()) {
    raft::Message held = message;
    held.entries = std::move(refused);
    forwarded_.hold(std::move(held));
  }
  return !message.entries.empty();
}

/// Whether a put that does not fit should wait. Leadership and the clients move within two election
/// timeouts, if they move at all.
bool RaftLoop::awaits_failover() {
  if (!member_.others_may_have_space()) return false;
  const MonoTime now = clock_.now();
  if (!without_space_since_) without_space_since_ = now;
  return now - *without_space_since_ < 2 * election_timeout_;
}

void RaftLoop::tick_space(MonoTime now) {
  if (!without_space_since_) return;
  std::erase_if(without_space_, [this](const auto& held) { return !waiters_.waiting(held.id); });
  admit_proposals(std::exchange(without_space_, {}));
  if (!status_.disk_full && now - *without_space_since_ >= 2 * election_timeout_ &&
      without_space_.empty()) {
    without_space_since_.reset();
  }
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
