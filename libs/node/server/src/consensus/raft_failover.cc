#include "consensus/heartbeat_mark.h"
#include "consensus/raft_loop.h"

/// Handles the loss of a leader, and the requests that were on their way to it.
namespace truss::server {

/// The report may be wrong, and an etcd leader that still runs keeps confirming lease renewals. It
/// is therefore replaced only after the election timeout, as among etcd members.
void RaftLoop::report_down(raft::NodeId peer) {
  if (status_.leader != peer.value()) return;
  run([this, peer] {
    if (soft_.leader == peer) leader_down_at_ = clock_.now();
    if (marked_term_ == node_->basic_status().hard_state.term) node_->report_down(peer);
  });
}

/// An etcd leader steps down at the end of the first election timeout in which it has heard no
/// quorum. That is up to two timeouts after its last heartbeat, also if it has transferred its
/// leadership. The additional ticks cover a heartbeat that only other members received.
void RaftLoop::note_leader_heartbeat(const raft::Message& heartbeat) {
  if (is_marked(heartbeat)) {
    marked_term_ = std::max(marked_term_, heartbeat.term);
  } else {
    status_.etcd_renews_until = clock_.now() + 2 * election_timeout_ + 2 * tick_;
  }
}

/// The read completes when this member has applied an entry of its own term, which starts the time
/// of the leases.
void RaftLoop::take_over_leases(ByteView message, cluster::ExtensionReply reply) {
  auto times = decode_lease_times(message);
  if (!times) return reply(fail(Code::kInvalidArgument, "malformed times of leases"));
  read([this, all = *std::move(times), reply = std::move(reply)](const Result<>& current) mutable {
    if (!current) return reply(Unexpected(current.error()));
    leases_.take_over(all);
    reply(std::string());
  });
}

/// A previous leader that is still running gets an election timeout to pass on the proposals that
/// it holds.
void RaftLoop::note_new_leader() {
  const MonoTime now = clock_.now();
  const raft::Term term = node_->basic_status().hard_state.term;
  if (term != leader_term_) {
    proposals_.mark_stranded();
    stranded_until_ = now - leader_down_at_ < election_timeout_ ? now : now + election_timeout_;
    leader_term_ = term;
  }
  if (soft_.leader == self_) forwarded_.elected(now, term);
  reads_.leader_changed();
  run([this] { step_forwarded(); });  // That turn also proposes the parked proposals.
}

/// Once an entry of the new term is applied, no further entry of an earlier leader can follow.
void RaftLoop::tick_failover(MonoTime now) {
  forwarded_.tick(now, soft_.role == raft::Role::kLeader);
  step_forwarded();
  if (!proposals_.has_stranded() || now < stranded_until_) return;
  if (node_->term_at(applied_) < leader_term_) return;
  status_.proposals_failed.fetch_add(proposals_.fail_stranded(), std::memory_order_relaxed);
}

/// After a stall, the sockets hold requests whose clients have given up meanwhile. Proposals wait
/// for a moment, so that the network threads can read the cancellations behind those requests.
bool RaftLoop::is_resuming() {
  const MonoTime now = clock_.now();
  const MonoTime before = std::exchange(proposed_at_, now);
  if (resuming_ || before == MonoTime{} || now - before <= ThisMember::kTicksOfGap * tick_) {
    return resuming_;
  }
  resuming_ = true;
  executor_.post_at(now + tick_ / 10, [this] {
    resuming_ = false;
    proposed_at_ = clock_.now();
    propose_entries();
    pump();
  });
  return true;
}

/// A leader transfers its role to a member that has acknowledged its whole log. If that member has
/// restarted on an older copy, only the commit index of a heartbeat reveals the loss. The campaign
/// therefore waits for the first heartbeat of this run. Returns true if it has taken the message.
bool RaftLoop::postpones_transfer(raft::Message& message) {
  if (had_heartbeat_ || message.term < node_->basic_status().hard_state.term) return false;
  if (message.type == raft::MessageType::kTimeoutNow) {
    postponed_transfer_ = std::move(message);
    return true;
  }
  had_heartbeat_ = message.type == raft::MessageType::kHeartbeat;
  if (had_heartbeat_ && postponed_transfer_) {
    run([this, transfer = *std::exchange(postponed_transfer_, {})] { step(transfer); });
  }
  return false;
}

/// Holds or drops a proposal from another member, or returns false if raft should get it now. The
/// role comes from raft, because an earlier message of this turn may have changed it.
bool RaftLoop::withholds_proposal(raft::Message& message) {
  const raft::BasicStatus status = node_->basic_status();
  const bool leads = status.soft_state.role == raft::Role::kLeader;
  if (const MonoTime now = clock_.now(); !leads && !forwarded_.may_relay(now)) {
    if (status.soft_state.leader == raft::kNoNode) forwarded_.keep(std::move(message), now);
    return true;
  }
  if (leads && log_is_full()) {
    const auto limit = std::max<std::uint64_t>(member_.config.max_unapplied_bytes(), 16 << 20);
    if (forwarded_.held_bytes() < limit) forwarded_.hold(std::move(message));
    return true;
  }
  const bool in_transfer =
      leads ? status.leader_transferee != raft::kNoNode : status.soft_state.leader == raft::kNoNode;
  if (!in_transfer || !forwarded_.has_room()) return false;
  forwarded_.hold(std::move(message));
  return true;
}

void RaftLoop::step_forwarded() {
  for (raft::Message& message : forwarded_.take()) step(std::move(message));
}

}  // namespace truss::server
