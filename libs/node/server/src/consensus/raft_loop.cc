#include "consensus/raft_loop.h"

#include <algorithm>

#include "consensus/heartbeat_mark.h"
#include "requests/once_callback.h"
#include "truss/common/check.h"
#include "truss/server/errors.h"

namespace truss::server {
namespace {

/// Returns whether raft would take `message` as this member's own report that something is synced
/// or applied. Raft trusts such reports, so they must never come from the network.
bool claims_local_origin(const raft::Message& message, raft::NodeId self) {
  using enum raft::MessageType;
  const bool follows_sync =
      message.type == kAppResp || message.type == kVoteResp || message.type == kPreVoteResp;
  return raft::is_storage_thread(message.from) || (message.from == self && follows_sync);
}

}  // namespace

// --- Work from other threads -----------------------------------------------------------------

void RaftLoop::advance_election() {
  run([this] {
    for (std::uint64_t i = 2; i < election_ticks_ && soft_.leader == raft::kNoNode; ++i) {
      node_->tick();
    }
  });
}

/// What the WAL thread has made durable.
void RaftLoop::take_appended(std::vector<WalThread::Job> jobs) {
  check_owner();
  std::vector<raft::Message> responses;
  for (WalThread::Job& job : jobs) {
    unsynced_.finish_oldest();
    settle(job);
    lost_data_.on_append();
    step_own(job.responses);
    std::move(job.responses.begin(), job.responses.end(), std::back_inserter(responses));
  }
  send(std::move(responses));
  // After the acknowledgements, which leave the leader nothing to repeat.
  responses_due_ = !held_responses_.empty();
  release_held_responses();
}

/// Takes over what a job has made durable.
void RaftLoop::settle(WalThread::Job& job) {
  if (!job.snapshot.empty()) {
    retention_.install(job.snapshot);
    // Before the responses: they let raft hand out the entries behind it.
    machine_->apply({{}, {}, std::move(job.snapshot)});
  }
  if (!job.entries.empty()) storage_->adopt(job.entries);
  if (!job.state.empty()) storage_->set_hard_state(job.state);
}

void RaftLoop::take_applied(raft::Index index, std::vector<raft::Message> responses) {
  check_owner();
  applied_ = index;
  send_back(std::move(responses));
  reads_.applied(index);
  const bool was_full = log_is_full();
  unapplied_.note_applied(index);
  if (was_full && !log_is_full()) step_forwarded();
  if (retention_.note_applied(*node_, conf_, applied_)) retention_.compact(*node_, applied_);
  propose_changes();
}

void RaftLoop::apply_conf_change(raft::ConfChange change) {
  run([this, change = std::move(change)] {
    status_.alone = false;
    if (auto conf = node_->apply_conf_change(change)) {
      conf_ = *std::move(conf);
      shared_commit_ = node_->basic_status().hard_state.commit;
    } else {
      logger_.error("raft rejected a committed membership change",
                    {{"error", conf.error().message}});
    }
  });
}

void RaftLoop::transfer_leader(raft::NodeId target, ReadIndexRounds::Callback done) {
  run([this, target, done = OnceCallback<void>(std::move(done))]() mutable {
    if (soft_.leader == target) return done({});
    transfers_.add(soft_.leader, target, std::move(done));
    node_->transfer_leader(target);
  });
}

// --- Turns -----------------------------------------------------------------------------------

void RaftLoop::turn() {
  Inbox in = take_inbox();
  for (Task& task : in.tasks) task();
  if (in.messages_lost > 0) note_lost(in.messages_lost);
  const auto is_forged = [this](const raft::Message& m) { return claims_local_origin(m, self_); };
  std::erase_if(in.received.messages, is_forged);
  std::erase_if(in.batch.forwarded.messages, is_forged);
  for (raft::Message& message : in.received.messages) {
    if (message.from == soft_.leader) heard_leader_ = true;
    step(std::move(message));
  }
  for (raft::Message& message : in.batch.forwarded.messages) step(std::move(message));
  admission_.admit(std::move(in.batch.own));
  propose_entries();
  heard_leader_ = false;
  if (!in.reads.empty()) reads_.add(std::move(in.reads), clock_.now());
  if (!in.confirmations.empty())
    reads_.add_confirmations(std::move(in.confirmations), clock_.now());
  stand_if_alone();
  pump();
  if (proposals_.empty()) space_gate_.settled();
}

void RaftLoop::tick() {
  const MonoTime now = clock_.now();
  if (has_waiting_work()) turn();
  check_health(now);
  note_tick(now);
  lost_data_.tick();
  node_->tick();
  election_timer_is_fresh_ = false;
  stand_if_alone();
  reads_.tick(*node_, now);
  check_transfers();
  admission_.tick(now);
  propose_entries();
  tick_failover(now);
  retention_.compact(*node_, applied_);
  pump();
  sync_commit_index();
  if (explainer_.due(now)) explainer_.look(node_->status(), now);
  // A late tick is not made up for: time that this thread did not see must not count.
  next_tick_ = std::max(next_tick_ + tick_, now);
  executor_.post_at(next_tick_, [this] { tick(); });
}

/// The commit index usually reaches the disk with the next entries. After a tick without any, it is
/// synced by itself, because --force-new-cluster drops the entries beyond the stored commit index.
void RaftLoop::sync_commit_index() {
  const raft::Index commit = status_.committed_index();
  const bool quiet = std::exchange(commit_at_tick_, commit) == commit;
  if (quiet && std::exchange(synced_commit_, commit) != commit) {
    wal_.when_synced(commit.value(), [] {});
  }
}

/// Notes a gap between ticks: this member was suspended, and may have lost its role meanwhile.
void RaftLoop::note_tick(MonoTime now) {
  const MonoTime before{Duration(status_.ticked_at.load(std::memory_order_relaxed))};
  const auto count = now.time_since_epoch().count();
  if (now - before > ThisMember::kTicksOfGap * tick_) {
    status_.awake_since.store(count, std::memory_order_relaxed);
  }
  status_.stalls.note_tick(before, now, tick_, election_timeout_);
  status_.ticked_at.store(count, std::memory_order_release);
}

void RaftLoop::note_lost(std::uint64_t messages) {
  status_.messages_lost.fetch_add(messages, std::memory_order_relaxed);
  logger_.warn("dropped messages from peers because the raft queue is full",
               {{"messages", messages}});
}

void RaftLoop::step(raft::Message message) {
  check_owner();
  if (postpones_transfer(message) || lost_data_.intercepts(message)) return;
  observe(message);
  if (message.type == raft::MessageType::kProp &&
      (withholds_proposal(message) || !admit_forwarded(message)))
    return;
  const bool is_append = message.type == raft::MessageType::kApp;
  if (is_append ? !admit_append(message) : !space_gate_.admit_message(message, soft_.leader))
    return;
  // A dropped append, or a message from an earlier term, does not reset raft's election timer.
  const bool resets_timer = (is_append || message.type == raft::MessageType::kHeartbeat) &&
                            message.term >= node_->basic_status().hard_state.term;
  const auto taken = node_->step(std::move(message));
  if (taken && resets_timer) election_timer_is_fresh_ = true;
  if (taken) return;
  logger_.debug("rejected a raft message",
                {{"reason", std::string_view(raft::reason(taken.error()))}});
}

/// A proposal forwarded to a dead leader is lost, and its client waits for a time-out. So while the
/// connection to the leader is down, proposals wait for its next message or for its successor.
bool RaftLoop::reaches_leader() const {
  if (soft_.leader == raft::kNoNode) return false;
  return soft_.leader == self_ || heard_leader_ ||
         transport_.active_since(soft_.leader) != MonoTime{};
}

/// In a cluster of one, a few proposals wait for more while many entries are being applied: they
/// could not be applied any sooner, and each batch costs a sync.
void RaftLoop::propose_entries() {
  if (is_resuming()) return proposals_.park();
  propose_changes();
  if (log_is_full()) return proposals_.park();
  if (status_.alone) {
    pump();
    if (2 * proposals_.fresh() < status_.committed_index() - applied_) return;
  }
  if (proposals_.empty()) return;
  reaches_leader() && lost_data_.may().propose ? proposals_.propose(*node_) : proposals_.park();
}

/// Until a leader has applied the first entry of its term, it would replace a membership change by
/// an empty entry, and the client would get no answer.
void RaftLoop::propose_changes() {
  if (!proposals_.has_changes() || !reaches_leader()) return;
  if (node_->term_at(applied_).value() == status_.term) proposals_.propose_changes(*node_);
}

void RaftLoop::pump() {
  check_owner();
  restrict_early_apply();
  for (;;) {
    while (node_->has_ready()) handle(node_->ready());
    const bool leads = soft_.role == raft::Role::kLeader;
    const bool settled = !leads || status_.committed_index() >= first_own_;
    reads_.ask(*node_, clock_.now(), settled && soft_.leader != raft::kNoNode);
    if (!node_->has_ready()) break;
  }
  if (unsynced_.empty() || responses_due_) release_held_responses();
  note_alone();
  note_round();
}

void RaftLoop::handle(raft::Ready& ready) {
  if (ready.soft_state) note_soft_state(*ready.soft_state);
  if (ready.hard_state) {
    // In this order, a thread that sees the new term also sees all commits of the earlier terms.
    status_.committed = ready.hard_state->commit.value();
    status_.term = ready.hard_state->term.value();
  }
  const std::vector<raft::ReadState> read_states = std::move(ready.read_states);
  dispatch(ready.messages);
  for (const raft::ReadState& state : read_states) reads_.answered(state);
}

void RaftLoop::dispatch(raft::MessageList& messages) {
  std::vector<raft::Message> outgoing;
  std::vector<raft::Message> votes;  // wait for our own term and log to be durable
  std::vector<raft::Message> settled;
  std::vector<WalThread::Job> appends;
  for (raft::Message& m : messages) {
    if (m.type == raft::MessageType::kVote) {
      votes.push_back(std::move(m));
    } else if (m.to == raft::kLocalAppendThread) {
      WalThread::Job job;
      if (m.term != raft::Term{}) job.state = {m.term, m.vote, m.commit};
      job.entries = std::move(m.entries);
      space_gate_.appended(job.entries);
      if (soft_.role == raft::Role::kLeader) status_.revocations.appended(job.entries, applied_);
      if (m.has_snapshot) {
        conf_ = node_->conf_state();  // became the snapshot's as it was stepped
        job.snapshot = std::move(m.snapshot);
      }
      job.responses = std::move(m.responses);
      if (is_durable(job)) {
        settle(job);
        wal_.note(job.state);
        settled = std::move(job.responses);
      } else {
        note_append(job);
        appends.push_back(std::move(job));
      }
    } else if (m.to == raft::kLocalApplyThread) {
      const raft::Index last = m.entries.empty() ? raft::Index() : m.entries.back().index;
      TRUSS_CHECK(last <= status_.committed_index(), "an uncommitted entry would be applied");
      TRUSS_CHECK(lost_data_.may().apply_early || last <= storage_->last_index(),
                  "a member that has lost data would apply an unsynced entry");
      machine_->apply({std::move(m.entries), std::move(m.responses)});
    } else if (m.type == raft::MessageType::kSnap) {
      divert_snapshot(std::move(m));
    } else {
      TRUSS_CHECK(m.type != raft::MessageType::kAppResp && m.type != raft::MessageType::kVoteResp,
                  "an acknowledgment or a vote would bypass the WAL");
      if (m.type == raft::MessageType::kHeartbeatResp && !throttle(m)) continue;
      if (m.type == raft::MessageType::kHeartbeat) {
        mark_heartbeat(m);
        note_heartbeat(m.to);
      }
      if (m.type == raft::MessageType::kTimeoutNow) leases_.note_transfer(m.term);
      if (m.type == raft::MessageType::kReadIndex) state_term(m);
      outgoing.push_back(std::move(m));
    }
  }
  if (!votes.empty()) {
    appends.push_back({{}, {}, {}, std::move(votes)});
    note_append(appends.back());
  }
  step_own(settled);
  std::move(settled.begin(), settled.end(), std::back_inserter(outgoing));
  // Before the messages: waking the WAL thread takes less than writing to the sockets.
  for (WalThread::Job& job : appends) wal_.append(std::move(job));
  send(std::move(outgoing));
}

/// Puts this member's term into its own read request, in a field that etcd ignores. The leader then
/// counts this member toward the quorum.
void RaftLoop::state_term(raft::Message& request) const {
  if (request.from != self_ || !lost_data_.may().state_term) return;
  request.log_term = raft::Term(status_.term.load());
}

/// Whether a job brings nothing that anybody must wait for: as etcd, a new commit index alone needs
/// no sync, and everything before it is on disk.
bool RaftLoop::is_durable(const WalThread::Job& job) const {
  const raft::HardState& known = storage_->hard_state();
  const bool moved =
      !job.state.empty() && (job.state.term != known.term || job.state.vote != known.vote);
  return unsynced_.empty() && !moved && job.entries.empty() && job.snapshot.empty();
}

void RaftLoop::note_append(const WalThread::Job& job) {
  unsynced_.add(job.entries);
  if (!job.snapshot.empty()) unapplied_ = {};
  unapplied_.add(job.entries);
  if (!job.entries.empty()) last_appended_ = job.entries.back().index;
  if (!job.entries.empty() || !job.snapshot.empty()) throttle_.note_space();
  const std::lock_guard lock(mutex_);
  ++appends_out_;
}

/// Counts a heartbeat that leaves more than an interval late.
void RaftLoop::note_heartbeat(raft::NodeId to) {
  const MonoTime now = clock_.now();
  const auto [it, first] = heartbeats_.try_emplace(to, now);
  if (!first && now - it->second > 2 * tick_) {
    status_.late_heartbeats.fetch_add(1, std::memory_order_relaxed);
  }
  it->second = now;
}

void RaftLoop::note_soft_state(const raft::SoftState& state) {
  const bool led = soft_.role == raft::Role::kLeader;
  const bool leads = state.role == raft::Role::kLeader;
  const bool elected = state.leader != raft::kNoNode && state.leader != soft_.leader;
  if (leads && !led) {
    first_own_ = node_->basic_status().last_index;
    status_.revocations.clear();
  }
  if (!leads) heartbeats_.clear();
  if (led && !leads) explainer_.stopped_leading(node_->basic_status());
  soft_ = state;
  status_.leader = state.leader.value();
  status_.is_leader = leads;
  if (elected) {
    status_.leader_elected_at = clock_.now().time_since_epoch().count();
    status_.leader_changes.fetch_add(1, std::memory_order_relaxed);
    logger_.info("elected leader",
                 {{"leader", id_text(state.leader)}, {"term", status_.term.load()}});
    note_new_leader();
  }
  if (!leads) leases_.follow(state.leader, node_->basic_status().hard_state.term);
  check_transfers();
}

void RaftLoop::send_back(std::vector<raft::Message> responses) {
  step_own(responses);
  send(std::move(responses));
}

/// Steps what is addressed to this member; the rest stays.
void RaftLoop::step_own(std::vector<raft::Message>& responses) {
  const auto own = [this](const raft::Message& m) { return m.to == self_; };
  for (raft::Message& m : responses) {
    if (own(m)) step(std::move(m));
  }
  std::erase_if(responses, own);
}

void RaftLoop::send(std::vector<raft::Message> messages) {
  drop_outdated_acks(messages);
  repeated_acks_.drop(messages, status_.committed_index());
  if (!messages.empty()) transport_.send(std::move(messages));
}

// --- Snapshots -------------------------------------------------------------------------------

void RaftLoop::divert_snapshot(raft::Message message) {
  const raft::NodeId peer = message.to;
  if (!retention_.sends().may_begin(peer, clock_.now())) {
    return run([this, peer] { node_->report_snapshot(peer, false); });
  }
  retention_.sends().began(peer, message.snapshot.metadata.index);
  if (machine_->send_snapshot(std::move(message))) return;
  logger_.warn("dropped an outgoing snapshot because too many snapshots are waiting to be sent",
               {{"to", id_text(peer)}});
  report_snapshot(peer, false);
}

void RaftLoop::report_snapshot(raft::NodeId peer, bool delivered) {
  run([this, peer, delivered] {
    retention_.sends().ended(peer, delivered, clock_.now());
    if (!delivered) node_->report_unreachable(peer);
    node_->report_snapshot(peer, delivered);
  });
}

void RaftLoop::snapshot_saved(raft::Snapshot snapshot) {
  run([this, snapshot = std::move(snapshot)] {
    retention_.note_saved(snapshot, conf_);
    retention_.compact(*node_, applied_);
  });
}

// --- A cluster of one ------------------------------------------------------------------------

bool RaftLoop::sole_voter() const {
  return conf_.voters.size() == 1 && conf_.voters.front() == self_ && conf_.voters_outgoing.empty();
}

/// Nobody else can be the leader of a cluster of one: no need to wait for the election time-out.
/// But not before every membership change committed before the restart is known.
void RaftLoop::stand_if_alone() {
  const bool idle = soft_.leader == raft::kNoNode && soft_.role == raft::Role::kFollower;
  if (idle && sole_voter() && applied_ >= replayed_ && lost_data_.may().campaign) node_->campaign();
}

/// A read may skip the read index only if no other member can have acknowledged a write that this
/// member has not applied. Any other member, even a learner, can apply a committed entry first. So
/// can a former member, for the entries that were committed before it left, and so can the leader
/// of an earlier term.
void RaftLoop::note_alone() {
  const bool only_member = sole_voter() && conf_.learners.empty();
  status_.alone = soft_.role == raft::Role::kLeader && only_member &&
                  applied_ >= std::max(first_own_, shared_commit_);
}

void RaftLoop::check_transfers(bool give_up_all) {
  check_owner();
  transfers_.check(soft_.leader, leases_.is_sending(), give_up_all);
}

}  // namespace truss::server
