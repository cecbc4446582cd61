#include "consensus/loop/raft_loop.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "requests/once_callback.h"

/// Drives the raft core, like etcd's raftNode. iterate() steps the input from the mailbox, and
/// tick() drives the timers. Both end in hand_out(), which routes raft's output to the WAL, the
/// transport and the state machine. `policies_` holds everything beyond plain raft, and may drop or
/// delay messages. `reads_` runs the read-index rounds.
namespace truss::server {
namespace {

/// A leader that cannot commit rejects proposals once this many bytes are uncommitted.
constexpr std::uint64_t kMaxUncommittedBytes = std::uint64_t{512} << 20;
/// The limit on unacknowledged appends to one peer. It is smaller than the transport's queue, which
/// drops the excess; otherwise raft would read and resend the same entries after each response.
constexpr std::uint64_t kMaxInflightBytes = 32 << 20;
/// A follower with a slow disk acknowledges a second late, and must keep receiving meanwhile. With
/// the empty appends that announce commits, this still fits into the transport's queue.
constexpr std::uint64_t kMaxInflightMessages = 2048;

raft::Config raft_config(const ThisMember& member, raft::Index applied) {
  raft::Config config;
  config.id = member.id;
  config.election_tick = member.config.election_ticks();
  config.heartbeat_tick = 1;
  config.applied = applied;
  config.async_storage_writes = true;
  config.max_size_per_message = 1 << 20;
  config.max_committed_size_per_ready = 4 << 20;
  config.max_uncommitted_size = kMaxUncommittedBytes;
  config.max_inflight_messages = kMaxInflightMessages;
  // A follower with as little memory as this member would drop what exceeds its unsynced limit.
  config.max_inflight_bytes =
      std::clamp(member.config.max_unsynced_bytes, kMaxInflightBytes / 4, kMaxInflightBytes);
  config.check_quorum = true;
  config.brisk_elections = true;
  config.pre_vote = member.config.pre_vote.value_or(true);
  return config;
}

/// Takes the contents of a MsgStorageAppend.
WalThread::Job job_of(raft::Message& message) {
  WalThread::Job job;
  if (message.term != raft::Term{}) job.state = {message.term, message.vote, message.commit};
  job.entries = std::move(message.entries);
  if (message.has_snapshot) job.snapshot = std::move(message.snapshot);
  job.responses = std::move(message.responses);
  return job;
}

}  // namespace

// --- The loop --------------------------------------------------------------------------------

void RaftLoop::iterate() {
  // 1. Take the input. The tasks include the reports of synced and of applied entries.
  RaftMailbox::Input input = mailbox_.take();
  for (Task& task : input.tasks) task();
  if (input.messages_lost > 0) {
    status_.messages_lost.fetch_add(input.messages_lost, std::memory_order_relaxed);
    raft_.member.logger().warn("dropped messages from peers because the raft queue is full",
                               {{"messages", input.messages_lost}});
  }

  // 2. Step the messages from peers.
  bool heard_leader = false;
  for (raft::Message& message : input.received.messages) {
    heard_leader |= message.from == raft_.soft.leader;
    step(std::move(message));
  }

  // 3. Step the proposals of other members and of local clients as one batch, and queue the reads.
  const raft::Index commit = raft_.node->basic_status().hard_state.commit;
  RaftMailbox::Batch batch = mailbox_.take_batch(policies_.backlog.last_index() > commit);
  for (raft::Message& message : batch.forwarded.messages) step(std::move(message));
  policies_.after_input(std::move(batch.own), heard_leader);
  if (!input.reads.empty()) reads_.add(std::move(input.reads), raft_.now());
  if (!input.confirmations.empty()) {
    reads_.add_confirmations(std::move(input.confirmations), raft_.now());
  }

  // 4. Hand out the appends, the committed entries and the messages that result.
  hand_out();
  // No admitted proposal is waiting any more, so the count of admitted bytes can be reset.
  if (policies_.proposals.empty()) policies_.disk_admission.settled();
}

void RaftLoop::tick() {
  const MonoTime now = raft_.now();
  if (mailbox_.has_unscheduled_input()) iterate();
  policies_.before_tick(now, now - next_tick_);
  raft_.node->tick();
  reads_.tick(*raft_.node, now);
  policies_.after_tick(now);
  hand_out();
  sync_commit_index();
  policies_.log_state(now);
  // A late tick is not repeated, because time in which this member did not run must not count.
  next_tick_ = std::max(next_tick_ + raft_.member.config.heartbeat_interval, now);
  raft_.executor.post_at(next_tick_, [this] { tick(); });
}

void RaftLoop::step(raft::Message message) {
  check_executor();
  if (!policies_.admit_inbound(message)) return;
  const raft::MessageType type = message.type;
  const raft::Term term = message.term;
  const raft::StepResult accepted = raft_.node->step(std::move(message));
  if (accepted) return policies_.after_step(type, term);
  raft_.member.logger().debug("rejected a raft message",
                              {{"reason", std::string_view(raft::reason(accepted.error()))}});
}

/// Steps and removes the responses that are addressed to this member.
void RaftLoop::step_own(std::vector<raft::Message>& responses) {
  const auto is_own = [this](const raft::Message& m) { return m.to == raft_.member.id; };
  for (raft::Message& response : responses) {
    if (is_own(response)) step(std::move(response));
  }
  std::erase_if(responses, is_own);
}

/// Handles raft's output until there is none left.
void RaftLoop::hand_out() {
  check_executor();
  raft::RawNode& node = *raft_.node;
  policies_.before_output();
  do {
    while (node.has_ready()) {
      raft::Ready& ready = node.ready();
      if (ready.soft_state) change_role(*ready.soft_state);
      if (ready.hard_state) {
        // In this order, a thread that sees the new term also sees all commits of earlier terms.
        status_.committed = ready.hard_state->commit.value();
        status_.term = ready.hard_state->term.value();
      }
      const std::vector<raft::ReadState> read_states = std::move(ready.read_states);
      route(ready.messages);
      for (const raft::ReadState& state : read_states) reads_.answered(state);
    }
    // A leader knows the commit index only after it has committed an entry of its own term.
    const bool knows_commit = !raft_.is_leader() || status_.committed_index() >= raft_.first_own;
    reads_.ask(node, raft_.now(), knows_commit && raft_.soft.leader != raft::kNoNode);
  } while (node.has_ready());
  policies_.after_output();
}

/// Passes each of raft's messages to the WAL, the state machine or the transport.
void RaftLoop::route(raft::MessageList& messages) {
  using enum raft::MessageType;
  std::vector<WalThread::Job> appends;
  std::vector<raft::Message> vote_requests;  // They wait until the term and the log are synced.
  std::vector<raft::Message> responses;      // They belong to a job that needs no sync.
  std::vector<raft::Message> outgoing;
  const auto add_append = [&](WalThread::Job job) {
    policies_.on_append(job);
    appends.push_back(std::move(job));
  };
  for (raft::Message& message : messages) {
    if (message.type == kVote) {
      vote_requests.push_back(std::move(message));
    } else if (message.to == raft::kLocalAppendThread) {
      // Raft adopted the snapshot's membership when it stepped the snapshot.
      if (message.has_snapshot) raft_.conf = raft_.node->conf_state();
      if (WalThread::Job job = job_of(message); needs_sync(job)) {
        add_append(std::move(job));
      } else {
        on_persisted(job);
        wal_.note(job.state);
        responses = std::move(job.responses);
      }
    } else if (message.to == raft::kLocalApplyThread) {
      apply(message);
    } else {
      TRUSS_CHECK(message.type != kAppResp && message.type != kVoteResp,
                  "an acknowledgment or a vote would bypass the WAL");
      if (policies_.admit_outbound(message)) outgoing.push_back(std::move(message));
    }
  }
  if (!vote_requests.empty()) add_append({{}, {}, {}, std::move(vote_requests)});
  step_own(responses);
  std::ranges::move(responses, std::back_inserter(outgoing));
  // The appends go first, because waking the WAL takes less time than writing to the sockets.
  for (WalThread::Job& job : appends) wal_.append(std::move(job));
  policies_.send(std::move(outgoing));
}

/// Passes the contents of a MsgStorageApply to the state machine.
void RaftLoop::apply(raft::Message& message) {
  const raft::Index last = message.entries.empty() ? raft::Index() : message.entries.back().index;
  TRUSS_CHECK(last <= status_.committed_index(), "an uncommitted entry would be applied");
  TRUSS_CHECK(policies_.lost_data.may().apply_early || last <= raft_.log->last_index(),
              "a member that has lost data would apply an unsynced entry");
  raft_.machine->apply({std::move(message.entries), std::move(message.responses)});
}

void RaftLoop::change_role(const raft::SoftState& state) {
  const raft::SoftState previous = std::exchange(raft_.soft, state);
  if (raft_.is_leader() && previous.role != raft::Role::kLeader) {
    raft_.first_own = raft_.node->basic_status().last_index;
    status_.revocations.clear();
  }
  status_.leader = state.leader.value();
  status_.is_leader = raft_.is_leader();
  if (state.leader != raft::kNoNode && state.leader != previous.leader) {
    status_.leader_elected_at = raft_.now().time_since_epoch().count();
    status_.leader_changes.fetch_add(1, std::memory_order_relaxed);
    reads_.leader_changed();
  }
  policies_.on_role_change(previous);
}

// --- The WAL and the state machine -----------------------------------------------------------

/// As in etcd, a new commit index alone needs no sync if everything before it is on disk.
bool RaftLoop::needs_sync(const WalThread::Job& job) const {
  const raft::HardState& synced = raft_.log->hard_state();
  const bool changes_vote =
      !job.state.empty() && (job.state.term != synced.term || job.state.vote != synced.vote);
  return changes_vote || !job.entries.empty() || !job.snapshot.empty() ||
         !policies_.backlog.unsynced().empty();
}

void RaftLoop::appended(std::vector<WalThread::Job> jobs) {
  const int count = static_cast<int>(jobs.size());
  Task task = [this, synced = std::move(jobs)]() mutable {
    std::vector<raft::Message> responses;
    for (WalThread::Job& job : synced) {
      policies_.backlog.record_synced();
      on_persisted(job);
      policies_.lost_data.on_append();
      step_own(job.responses);
      std::ranges::move(job.responses, std::back_inserter(responses));
    }
    policies_.send(std::move(responses));
    policies_.after_sync();
  };
  mailbox_.complete(std::move(task), count);
}

/// Copies the synced entries, hard state and snapshot into raft's storage. The state machine gets
/// the snapshot before the job's responses let raft hand out the entries after it.
void RaftLoop::on_persisted(WalThread::Job& job) {
  if (!job.snapshot.empty()) {
    policies_.retention.install(job.snapshot);
    raft_.machine->apply({{}, {}, std::move(job.snapshot)});
  }
  if (!job.entries.empty()) raft_.log->adopt(job.entries);
  if (!job.state.empty()) raft_.log->set_hard_state(job.state);
}

/// The commit index usually reaches the disk with the next entries. If it has not changed for a
/// tick, it gets a sync of its own, because LostCommitGuard protects only the entries up to the
/// stored commit index, and etcd's --force-new-cluster drops the later ones.
void RaftLoop::sync_commit_index() {
  const raft::Index commit = status_.committed_index();
  const bool quiet = std::exchange(commit_at_tick_, commit) == commit;
  if (quiet && std::exchange(synced_commit_, commit) != commit) {
    wal_.when_synced(commit.value(), [] {});
  }
}

void RaftLoop::applied(raft::Index index, std::vector<raft::Message> responses) {
  mailbox_.complete([this, index, pending = std::move(responses)]() mutable {
    raft_.applied = index;
    step_own(pending);
    policies_.send(std::move(pending));
    reads_.applied(index);
    policies_.on_applied();
  });
}

void RaftLoop::apply_conf_change(raft::ConfChange change) {
  mailbox_.run([this, applied_change = std::move(change)] {
    status_.alone = false;
    if (auto conf = raft_.node->apply_conf_change(applied_change)) {
      raft_.conf = *std::move(conf);
      policies_.sole_member.record_membership_change();
    } else {
      raft_.member.logger().error("raft rejected a committed membership change",
                                  {{"error", conf.error().message}});
    }
  });
}

void RaftLoop::snapshot_saved(raft::Snapshot snapshot) {
  mailbox_.run([this, saved = std::move(snapshot)] {
    policies_.retention.record_saved(saved, raft_.conf);
    policies_.retention.compact(*raft_.node, raft_.applied);
  });
}

// --- Requests and reports from other executors -----------------------------------------------

void RaftLoop::propose(raft::ConfChange change, Requester requester) {
  mailbox_.run([this, proposed = std::move(change), by = std::move(requester)]() mutable {
    policies_.proposals.add(std::move(proposed), std::move(by));
  });
}

void RaftLoop::transfer_leader(raft::NodeId target, DoneCallback done) {
  mailbox_.run([this, target, reply = OnceCallback<void>(std::move(done))]() mutable {
    if (raft_.soft.leader == target) return reply({});
    policies_.transfers.add(raft_.soft.leader, target, std::move(reply));
    raft_.node->transfer_leader(target);
  });
}

void RaftLoop::prepare_stop(DoneCallback done) {
  mailbox_.run([this, ready = OnceCallback<void>(std::move(done))]() mutable {
    policies_.faults.record_stop();
    policies_.planned_stop.begin(std::move(ready));
  });
}

void RaftLoop::advance_election() {
  mailbox_.run([this] {
    if (raft_.soft.leader != raft::kNoNode) return;
    // Skips all but two ticks of an election timeout.
    for (std::uint64_t i = 2; i < raft_.member.config.election_ticks(); ++i) raft_.node->tick();
  });
}

void RaftLoop::offer_snapshot(raft::NodeId peer) {
  mailbox_.run([this, peer] { policies_.snapshots.offer(peer); });
}

void RaftLoop::report_snapshot(raft::NodeId peer, bool delivered) {
  mailbox_.run([this, peer, delivered] { policies_.snapshots.finish(peer, delivered); });
}

void RaftLoop::report_unreachable(raft::NodeId peer) {
  mailbox_.run([this, peer] { raft_.node->report_unreachable(peer); });
}

void RaftLoop::report_down(raft::NodeId peer) {
  if (status_.leader == peer.value()) mailbox_.run([this, peer] { policies_.on_peer_down(peer); });
}

// --- Startup and shutdown --------------------------------------------------------------------

Result<std::unique_ptr<RaftLoop>> RaftLoop::create(Dependencies dependencies) {
  ThisMember& member = dependencies.member;
  const raft::Config config = raft_config(member, dependencies.applied);
  std::unique_ptr<RaftLoop> loop(new RaftLoop(std::move(dependencies)));
  RaftContext& context = loop->raft_;
  TRUSS_ASSIGN(context.node,
               raft::RawNode::create(config, *context.log, member.env.random, member.logger()));
  context.node->allow_campaigns(loop->policies_.lost_data.may().campaign);
  // A sole member need not wait for a leader, so it skips most of the first election timeout.
  const bool advance = member.members()->size() == 1;
  for (std::uint64_t i = 1; advance && i < config.election_tick; ++i) context.node->tick();
  context.conf = context.node->conf_state();
  const raft::HardState state = context.node->basic_status().hard_state;
  context.commit_at_start = state.commit;
  member.status.term = state.term.value();
  member.status.committed = state.commit.value();
  return loop;
}

RaftLoop::RaftLoop(Dependencies dependencies)
    : status_(dependencies.member.status),
      wal_(dependencies.wal),
      mailbox_(dependencies.member.id, dependencies.member.clock(), dependencies.executor,
               [this] { iterate(); }),
      raft_{.member = dependencies.member,
            .executor = dependencies.executor,
            .mailbox = mailbox_,
            .step = [this](raft::Message message) { step(std::move(message)); },
            .hand_out = [this] { hand_out(); },
            .log = std::move(dependencies.log),
            .applied = dependencies.applied},
      reads_(raft_.member.id, raft_.member.request_ids.next(),
             raft_.member.config.request_timeout(), status_),
      policies_(raft_, std::move(dependencies.policies)) {
  wal_.deliver_to(*this);
}

void RaftLoop::enable_disk_admission(raft::Index stored, std::function<void()> remeasure) {
  policies_.disk_admission.enable(std::move(remeasure));
  const raft::Index first = std::max(stored + 1, raft_.log->first_index());
  if (first > raft_.log->last_index()) return;
  std::vector<raft::Entry> unstored;
  (void)raft_.log->entries(first, raft_.log->last_index() + 1, UINT64_MAX, unstored);
  policies_.disk_admission.appended(unstored);
}

void RaftLoop::start() {
  raft_.executor.post([this] {
    next_tick_ = raft_.now();
    tick();
  });
}

void RaftLoop::shut() {
  RaftMailbox::Input input = mailbox_.close();
  for (Task& task : input.tasks) task();
  reads_.add(std::move(input.reads), raft_.now());
  reads_.add_confirmations(std::move(input.confirmations), raft_.now());
  reads_.stop();
  policies_.transfers.check(raft_.soft.leader, policies_.leases.is_sending(), true);
}

}  // namespace truss::server
