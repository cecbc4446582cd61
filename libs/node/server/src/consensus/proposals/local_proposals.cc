#include "consensus/proposals/local_proposals.h"

#include <utility>

namespace truss::server {

LocalProposals::LocalProposals(RaftContext& raft, Waiters& waiters, DiskAdmission& gate,
                               const EntryBacklog& backlog, const lost_data::Permissions& may)
    : raft_(raft),
      backlog_(backlog),
      may_(may),
      queue_(waiters, raft.member.clock()),
      admission_(raft.member, gate, waiters, queue_) {}

void LocalProposals::add(std::vector<ProposalQueue::Proposal> proposals, bool heard_leader) {
  admission_.admit(std::move(proposals));
  propose(heard_leader);
}

void LocalProposals::add(raft::ConfChange change, Requester requester) {
  queue_.add(std::move(change), std::move(requester));
  propose_changes();
}

void LocalProposals::tick(MonoTime now) {
  admission_.tick(now);
  propose();
}

void LocalProposals::propose(bool heard_leader) {
  detect_stall();
  if (resuming_) return queue_.park();
  propose_changes(heard_leader);
  if (backlog_.blocks_proposals()) return queue_.park();
  // In a cluster of one, a few proposals wait for more while many entries are being applied. They
  // could not be applied any sooner, and each batch costs a sync.
  if (const LiveStatus& status = raft_.member.status; status.alone) {
    raft_.hand_out();  // This updates the commit index.
    if (2 * queue_.fresh() < status.committed_index() - raft_.applied) return;
  }
  if (queue_.empty()) return;
  reaches_leader(heard_leader) && may_.propose ? queue_.propose(*raft_.node) : queue_.park();
}

/// Until a leader has applied the first entry of its term, it would replace a membership change by
/// an empty entry, and the client would get no response.
void LocalProposals::propose_changes(bool heard_leader) {
  if (!queue_.has_changes() || !reaches_leader(heard_leader)) return;
  if (raft_.node->term_at(raft_.applied).value() != raft_.member.status.term) return;
  queue_.propose_changes(*raft_.node);
}

bool LocalProposals::reaches_leader(bool heard_leader) const {
  const raft::NodeId leader = raft_.soft.leader;
  if (leader == raft::kNoNode) return false;
  return leader == raft_.member.id || heard_leader ||
         raft_.member.env.transport.active_since(leader) != MonoTime{};
}

/// After a stall, the sockets hold requests whose clients have given up meanwhile. Proposals wait
/// for a moment, so that the network threads can read the cancellations behind those requests.
void LocalProposals::detect_stall() {
  const Duration tick = raft_.member.config.heartbeat_interval;
  const MonoTime now = raft_.now();
  const MonoTime before = std::exchange(proposed_at_, now);
  if (resuming_ || before == MonoTime{} || now - before <= ThisMember::kTicksOfGap * tick) return;
  resuming_ = true;
  raft_.executor.post_at(now + tick / 10, [this] {
    resuming_ = false;
    proposed_at_ = raft_.now();
    propose();
    raft_.hand_out();
  });
}

/// Proposals that were sent to a previous leader fail at `orphaned_until_`. If that leader is still
/// running, it gets an election timeout to pass them on.
void LocalProposals::record_new_leader() {
  if (raft_.term() == leader_term_) return;
  leader_term_ = raft_.term();
  queue_.mark_orphaned();
  const MonoTime now = raft_.now();
  const Duration timeout = raft_.member.config.election_timeout;
  orphaned_until_ = now - leader_down_at_ < timeout ? now : now + timeout;
}

/// Once an entry of the new term is applied, no further entry of an earlier leader can follow.
void LocalProposals::fail_orphaned(MonoTime now) {
  if (!queue_.has_orphaned() || now < orphaned_until_) return;
  if (raft_.node->term_at(raft_.applied) < leader_term_) return;
  raft_.member.status.proposals_failed.fetch_add(queue_.fail_orphaned(), std::memory_order_relaxed);
}

}  // namespace truss::server
