#include "consensus/loop/raft_policies.h"

#include <utility>

#include "consensus/proposals/deleted_wal.h"

/// A policy is a class that adds one behavior to plain raft. This file passes each event of
/// RaftLoop to the policies, and defines their order. Each admit*() function returns whether the
/// message proceeds now. If it does not, a policy has dropped it, or holds it for a release_*()
/// function.
namespace truss::server {

RaftPolicies::RaftPolicies(RaftContext& raft, Dependencies dependencies)
    : lost_data(raft, dependencies.removal, std::move(dependencies.history)),
      lost_commit(raft, lost_data, std::move(dependencies.committed_data)),
      early_transfer([&raft](raft::Message transfer) {
        raft.mailbox.run([&raft, message = std::move(transfer)] { raft.step(message); });
      }),
      faults(raft, dependencies.database, lost_data.may()),
      backlog(raft.member.config),
      disk_admission(raft.member.clock(), raft.member.config.election_timeout),
      proposals(raft, dependencies.waiters, disk_admission, backlog, lost_data.may()),
      forwarded(raft.member.config),
      responder(raft.member.config.heartbeat_interval, raft.member.config.election_timeout),
      read_quorum(raft.member.id, raft.conf, raft.member.clock(), raft.executor,
                  [this](std::vector<raft::Message> held) { send(std::move(held)); }),
      retention(raft.member, *raft.log, raft.applied),
      snapshots(raft, retention.sends()),
      leases(raft, dependencies.lessor,
             [this] {
               check_transfers();
               planned_stop.advance();
             }),
      transfers(raft.member),
      planned_stop(raft, forwarded, leases),
      sole_member(raft),
      explainer(raft.member.logger(), raft.member.config.election_timeout,
                raft.member.config.election_ticks()),
      leader_log(raft.member, raft.member.status),
      delay_log(raft.member),
      raft_(raft) {}

// --- Messages --------------------------------------------------------------------------------

bool RaftPolicies::admit_inbound(raft::Message& message) {
  using enum raft::MessageType;
  // 1. Safety comes first, because a member that may have lost data must not act on the message. A
  //    leadership transfer to this member waits for the first heartbeat, which can reveal a loss.
  if (!early_transfer.admit(message, raft_.term())) return false;
  if (lost_data.reveals_loss(message) && lost_commit.intercepts(message)) return false;
  if (lost_data.intercepts(message) || lost_commit.intercepts(message)) return false;
  // 2. The observers precede the limits, because a message that is dropped for lack of memory or
  //    disk space still shows that its sender is alive. `faults` keeps a member with a full
  //    disk from campaigning while it hears the leader, so it must not see one that cannot commit.
  const bool ignored = disk_admission.ignores(message, raft_.soft.leader);
  if (!ignored || !disk_admission.must_campaign()) faults.observe(message);
  planned_stop.observe(message);
  leader_log.on_message(message);
  if (message.type == kHeartbeat) record_heartbeat(message);
  if (message.type == kHeartbeatResp) read_quorum.record_response(message);
  // Only the vote request of a leadership transfer has a context.
  if (message.type == kTimeoutNow || (message.type == kVote && !message.context.empty())) {
    record_transfer();
  }
  // 3. The limits come last. The disk space is the last limit, because `disk_admission` counts what
  //    it admits, so raft must then get the message.
  if (raft_.member.status.wal_deleted && carries_write(message)) return false;
  if (ignored || (message.type == kProp && !admit_forwarded(message))) return false;
  return message.type != kApp || admit_append(message);
}

/// A Truss leader marks its heartbeats, so that followers can tell it from an etcd leader. A
/// heartbeat is marked before `read_quorum` can hold it, and is counted only if it is sent.
bool RaftPolicies::admit_outbound(raft::Message& message) {
  using enum raft::MessageType;
  if (message.type == kSnap) {
    snapshots.send(std::move(message));
    return false;
  }
  if (message.type == kHeartbeatResp && !responder.admit(message, load())) {
    faults.record_leader_contact();
    return false;
  }
  if (message.type == kHeartbeat) {
    mark_heartbeat(message);
    if (!read_quorum.admit(message)) return false;
    if (const auto gap = faults.record_sent_heartbeat(message.to)) {
      delay_log.on_late_heartbeat(message.to, *gap, raft_.now());
    }
  }
  if (message.type == kTimeoutNow) {
    leases.note_transfer(message.term);
    record_transfer();
  }
  // This member states its term in a field of its read request that etcd ignores. The leader then
  // counts it toward the quorum.
  if (message.type == kReadIndex && message.from == raft_.member.id && lost_data.may().state_term) {
    message.log_term = raft::Term(raft_.member.status.term.load());
  }
  return true;
}

/// `repeated_acks` comes last, because it must remember only an acknowledgment that was sent.
void RaftPolicies::send(std::vector<raft::Message> messages) {
  drop_outdated_acks(messages);
  repeated_acks.drop(messages, raft_.member.status.committed_index());
  if (!messages.empty()) raft_.member.env.transport.send(std::move(messages));
}

/// Records until when an etcd leader can still confirm lease renewals. It steps down at the end of
/// the first election timeout in which it has heard no quorum. That is up to two timeouts after its
/// last heartbeat, even after a leadership transfer. The two additional intervals cover a heartbeat
/// that only other members received.
void RaftPolicies::record_heartbeat(const raft::Message& heartbeat) {
  responder.record_heartbeat(heartbeat);
  if (is_marked(heartbeat)) return;
  const Config& config = raft_.member.config;
  raft_.member.status.etcd_renews_until =
      raft_.now() + 2 * (config.election_timeout + config.heartbeat_interval);
}

void RaftPolicies::record_transfer() {
  raft_.member.status.transfer_until = raft_.now() + raft_.member.config.election_timeout;
}

/// A leader with a full disk keeps the puts of other members for its successor.
bool RaftPolicies::admit_forwarded(raft::Message& proposal) {
  if (!forwarded.admit(proposal, raft_.node->basic_status(), backlog.blocks_proposals(),
                       raft_.now())) {
    return false;
  }
  if (raft_.soft.leader != raft_.member.id) return true;
  std::vector<raft::Entry> rejected = disk_admission.remove_refused(proposal.entries);
  if (rejected.empty()) return true;
  if (forwarded.has_room() && proposals.awaits_failover()) {
    raft::Message held = proposal;
    held.entries = std::move(rejected);
    forwarded.hold(std::move(held));
  }
  return !proposal.entries.empty();
}

bool RaftPolicies::admit_append(raft::Message& append) {
  if (is_backlogged()) return false;
  if (disk_admission.admit_append(append)) return true;
  responder.throttle().record_refused();
  return false;
}

void RaftPolicies::release_forwarded() {
  for (raft::Message& proposal : forwarded.take()) raft_.step(std::move(proposal));
}

void RaftPolicies::release_responses() {
  if (responder.holds_responses()) send(responder.release(raft_.term(), load()));
}

// --- Events ----------------------------------------------------------------------------------

/// A dropped append, or a message from an earlier term, does not reset raft's election timer.
void RaftPolicies::after_step(raft::MessageType type, raft::Term term) {
  const bool from_leader = type == raft::MessageType::kApp || type == raft::MessageType::kHeartbeat;
  if (from_leader && term >= raft_.term()) responder.record_timer_reset();
}

void RaftPolicies::after_input(std::vector<ProposalQueue::Proposal> fresh, bool heard_leader) {
  proposals.add(std::move(fresh), heard_leader);
  if (lost_data.may().campaign) sole_member.campaign();
  planned_stop.advance();
}

/// These policies decide whether the tick may start an election, and who gets its heartbeats.
void RaftPolicies::before_tick(MonoTime now, Duration lateness) {
  LiveStatus& status = raft_.member.status;
  faults.tick(now, lateness, backlog.unsynced(), retention.sends().is_sending());
  if (!status.disk_full) responder.throttle().record_space();
  status.raft_queued_bytes = backlog.unsynced().bytes() + raft_.log->payload_bytes();
  lost_data.tick();
  lost_commit.tick();
  read_quorum.tick();
}

void RaftPolicies::after_tick(MonoTime now) {
  responder.record_tick();
  if (lost_data.may().campaign) sole_member.campaign();
  check_transfers();
  proposals.tick(now);
  forwarded.tick(now, raft_.is_leader());
  release_forwarded();
  proposals.fail_orphaned(now);
  // The held proposals have been appended before the next transfer begins.
  planned_stop.advance();
  retention.compact(*raft_.node, raft_.applied);
}

void RaftPolicies::log_state(MonoTime now) {
  if (!explainer.due(now)) return;
  const raft::Status status = raft_.node->status();
  delay_log.check(now);
  leader_log.check(status, now);
  explainer.look(status, now);
}

void RaftPolicies::before_output() {
  raft_.node->allow_early_apply(lost_data.may().apply_early && !backlog.unsynced().over_limit());
}

void RaftPolicies::after_output() {
  LiveStatus& status = raft_.member.status;
  release_responses();
  status.alone = sole_member.may_skip_read_index();
  raft_.mailbox.record_uncommitted(backlog.last_index() > status.committed_index());
}

void RaftPolicies::on_role_change(const raft::SoftState& previous) {
  const raft::NodeId leader = raft_.soft.leader;
  leader_log.on_status(raft_.node->basic_status(), raft_.now());
  if (leader != raft::kNoNode && leader != previous.leader) {
    proposals.record_new_leader();
    if (leader == raft_.member.id) forwarded.elected(raft_.now(), raft_.term());
    // The iteration that runs this task also proposes the waiting local proposals.
    raft_.mailbox.run([this] { release_forwarded(); });
  }
  if (!raft_.is_leader()) {
    faults.forget_sent_heartbeats();
    leases.follow(leader, raft_.term());
  }
  check_transfers();
}

void RaftPolicies::on_append(const WalThread::Job& job) {
  disk_admission.appended(job.entries);
  if (raft_.is_leader()) raft_.member.status.revocations.appended(job.entries, raft_.applied);
  backlog.add(job.entries, !job.snapshot.empty());
  if (!job.entries.empty() || !job.snapshot.empty()) responder.throttle().record_space();
  raft_.mailbox.record_append(raft_.is_leader() && !raft_.is_sole_voter() && !job.entries.empty());
}

/// The heartbeat responses follow the acknowledgments, which leave the leader nothing to repeat.
void RaftPolicies::after_sync() {
  responder.record_sync();
  release_responses();
}

void RaftPolicies::on_applied() {
  const bool was_blocked = backlog.blocks_proposals();
  backlog.record_applied(raft_.applied);
  if (was_blocked && !backlog.blocks_proposals()) release_forwarded();
  if (retention.note_applied(*raft_.node, raft_.conf, raft_.applied)) {
    retention.compact(*raft_.node, raft_.applied);
  }
  proposals.propose_changes();
}

/// The report may be wrong, and an etcd leader that still runs keeps confirming lease renewals. It
/// is therefore replaced only after the election timeout, as among etcd members.
void RaftPolicies::on_peer_down(raft::NodeId peer) {
  if (raft_.soft.leader == peer) proposals.record_leader_down();
  if (responder.leader_is_truss(raft_.term())) raft_.node->report_down(peer);
}

// --- Conditions that combine several policies ------------------------------------------------

void RaftPolicies::check_transfers() {
  transfers.check(raft_.soft.leader, leases.is_sending(), false);
}

bool RaftPolicies::is_backlogged() const {
  return backlog.blocks_appends(raft_.log->payload_bytes(),
                                raft_.member.status.committed_index() > raft_.applied);
}

HeartbeatResponder::Load RaftPolicies::load() const {
  const UnsyncedAppends& unsynced = backlog.unsynced();
  return {raft_.now(), faults.wal_is_hung() || is_backlogged(), proposals.is_resuming(),
          unsynced.empty() ? std::nullopt : std::optional(unsynced.finished())};
}

}  // namespace truss::server
