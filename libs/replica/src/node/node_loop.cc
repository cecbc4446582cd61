#include "node/node_loop.h"

#include <algorithm>
#include <future>
#include <utility>

#include "node/directory.h"
#include "node/policy.h"
#include "truss/raft/membership.h"

namespace truss::replica {
namespace {

/// The log in memory has three parts, each of up to this share of `log_bytes`: the entries that are
/// not committed, those that wait for the state machine, and recent ones for the followers.
std::uint64_t share_of(const NodeOptions& options) { return options.log_bytes / 4; }

raft::Config raft_config(const NodeContext& node) {
  return {.id = node.self.id,
          .election_tick = kElectionTicks,
          .applied = {},
          .max_size_per_message = 1 << 20,
          .max_committed_size_per_ready = 4 << 20,
          .max_uncommitted_size = std::min<std::uint64_t>(share_of(node.options), 16 << 20),
          .max_inflight_bytes = 8 << 20,
          .brisk_elections = true};
}

bool has_payload(const raft::Message& message) {
  return std::ranges::any_of(message.entries,
                             [](const auto& entry) { return !entry.data.empty(); });
}

}  // namespace

NodeLoop::NodeLoop(NodeContext& node, StateMachine& state, raft::Index durable_index)
    : node_(node),
      durable_index_(durable_index),
      log_(node.files, node.process, node.logger, node.options.dir, &snapshot_files_),
      loop_(log_, node.logger, *this),
      applies_({.executor = *node.apply_executor,
                .clock = node.runtime.clock(),
                .state = state,
                .proposals = node.proposals,
                .reads = node.reads,
                .run = node.run,
                .max_bytes = share_of(node.options),
                .on_space = [this] { node_.wake(); },
                .on_failure = [this](Error why) { stop(std::move(why)); }}),
      snapshots_(node, log_, loop_, applies_, durable_index, [this](auto message, auto file) {
        if (peer_checks_->trusts(message.to))
          return endpoint_->send_snapshot(std::move(message), std::move(file));
        node_.raft_executor->post([this, to = message.to] {
          raft().report_snapshot(to, false);
          snapshots_.on_sent(to, false);
        });
      }) {
  node.iterate = [this] { iterate(); };
  node.stop = [this](Error why) {
    if (why.code == Code::kNotFound) requests_.finish_own_removal();
    stop(std::move(why));
  };
}

Result<> NodeLoop::open() {
  TRUSS_TRY(run_step(&NodeLoop::recover));
  await_state_machine();
  return run_step(&NodeLoop::start);
}

Result<> NodeLoop::run_step(Result<> (NodeLoop::*step)()) {
  std::packaged_task<Result<>()> task([this, step] { return (this->*step)(); });
  std::future<Result<>> result = task.get_future();
  node_.raft_executor->post(std::move(task));
  return result.get();
}

/// Opens the log, and queues the committed entries for the state machine.
Result<> NodeLoop::recover() {
  TRUSS_TRY(open_log(log_, node_.options, node_.self, durable_index_,
                     [this](const auto& snapshot) { return snapshots_.check_start(snapshot); }));
  TRUSS_TRY(log_.snapshot_files().remove_orphans());
  log_.wal().cut_only_if([this] { return node_.space.for_segment().has_value(); });
  TRUSS_TRY(loop_.start(raft_config(node_), node_.random));
  TRUSS_TRY(process());
  TRUSS_TRY(check_own_record(node_.membership, node_.self.id, node_.self.incarnation));
  return check_dismissal(node_.files, node_.options.dir, node_.describe());
}

/// Waits until the state machine has done or dropped the queued work.
void NodeLoop::await_state_machine() {
  std::promise<void> destroyed;  // Its destruction also makes the future ready.
  const std::future<void> done = destroyed.get_future();
  applies_.add_task([destroyed = std::move(destroyed)](StateMachine&) { return Result<>(); });
  done.wait();
}

Result<> NodeLoop::start() {
  if (const auto why = status().stopped) return Unexpected(*why);
  const MemberRecord* own = node_.membership.find(node_.self.id);
  const NodeOptions& options = node_.options;
  TRUSS_ASSIGN(auto queries,
               peer::NodeQueries::open(node_.files, node_.runtime, node_.logger, options.tls));
  peer_checks_.emplace(node_, std::move(queries));
  TRUSS_ASSIGN(endpoint_, peer::Endpoint::open(node_.files, node_.runtime, node_.logger,
                                               {.id = node_.self.id,
                                                .cluster_id = node_.membership.cluster_id,
                                                .url = own ? own->url : node_.self.url,
                                                .listen_address = options.listen_address,
                                                .tls = options.tls,
                                                .owner = this}));
  TRUSS_TRY(adopt_membership());
  publish();
  TRUSS_TRY(endpoint_->start(*node_.raft_executor, raft(), [this] { iterate(); }));
  if (node_.membership.is_quorum({node_.self.id})) raft().campaign();
  node_.raft_executor->post([this] { tick(); });
  const std::lock_guard lock(mutex_);
  published_.started = true;
  return {};
}

void NodeLoop::tick() {
  if (halted_) return;
  ++node_.ticks;
  raft().tick();
  peer_checks_->tick();
  submissions_.repeat_reads(raft());
  yield_if_stuck();
  iterate();
  const Duration interval = node_.options.election_timeout / kElectionTicks;
  node_.raft_executor->post_at(node_.runtime.clock().now() + interval, [this] { tick(); });
}

/// A leader whose state machine hangs would block the writes of all nodes, or a follower's
/// snapshot.
void NodeLoop::yield_if_stuck() {
  const bool blocks_others = applies_.is_full() || snapshots_.blocks_follower();
  if (stall_.is_hung(applies_.applied(), queued_) && blocks_others && leader_ == node_.self.id)
    requests_.replace_leader(raft(), leader_);
}

/// Entries that were committed before a change of leader are handed over before calls fail for it.
void NodeLoop::iterate() {
  if (halted_ || !endpoint_) return;
  const raft::Index queued_before = queued_;
  for (bool again = true; again;) {
    if (leader_ != raft::kNoNode && !has_new_leader()) submit();
    Result<> processed = process();
    if (processed && members_changed_) processed = adopt_membership();
    if (!processed) {
      if (node_.membership.was_removed(node_.self.id)) requests_.finish_own_removal();
      return stop(std::move(processed).error());
    }
    const bool new_leader = has_new_leader();
    if (new_leader) follow_new_leader();
    again = new_leader || decisions_.decide(raft());
  }
  // Raft has room again when it has handed entries over.
  if (queued_ != queued_before && (submissions_.has_proposals() || node_.changes.has_queued()))
    node_.wake();
  publish();
  requests_.finish_reached(leader_);
  snapshots_.advance();
  log_.entries().evict(queued_, share_of(node_.options), node_.options.log_bytes / 1024);
}

void NodeLoop::submit() {
  // A node that has joined knows its members for certain only from its first snapshot on.
  if (queued_ == raft::Index()) return;
  requests_.submit(raft(), leader_);
  if (applies_.is_full()) return;
  submissions_.read(raft());
  if (holding_ || !submissions_.has_proposals()) return;
  if (const Result<> space = check_space(); space) {
    submissions_.propose(raft());
  } else if (submissions_.reject_proposals(space.error())) {
    requests_.replace_leader(raft(), leader_);  // A follower that forwards has space.
  }
}

Result<> NodeLoop::process() {
  TRUSS_TRY(loop_.process());
  return unreadable_ ? Unexpected(*unreadable_) : Result<>();
}

Result<> NodeLoop::check_space() {
  Result<> space = node_.space.for_entries();
  if (!std::exchange(disk_full_, !space) && !space)
    node_.logger.error("the node accepts no entries", {{"error", space.error().message}});
  return space;
}

bool NodeLoop::has_new_leader() {
  const raft::BasicStatus now = raft().basic_status();
  return now.soft_state.leader != leader_ || now.hard_state.term != term_;
}

void NodeLoop::follow_new_leader() {
  const raft::BasicStatus now = raft().basic_status();
  const raft::NodeId previous = std::exchange(leader_, now.soft_state.leader);
  term_ = now.hard_state.term;
  publish();
  for (Calls* calls : {&node_.proposals, &node_.reads, &node_.changes}) calls->fail_sent();
  submissions_.forget_leader();
  decisions_.clear();
  snapshots_.forget_requests();
  if (previous != raft::kNoNode || leader_ != raft::kNoNode) notify_of_leader();
}

void NodeLoop::notify_of_leader() {
  const std::lock_guard lock(mutex_);
  if (!node_.options.on_leader || std::exchange(published_.leader_notice_queued, true)) return;
  node_.callbacks->post([this] {
    std::unique_lock unlocked_later(mutex_);
    published_.leader_notice_queued = false;
    const raft::NodeId leader = published_.leader;
    unlocked_later.unlock();
    node_.options.on_leader(leader);
  });
}

/// The membership is published first, so that a removed peer that dials again learns of its
/// removal.
Result<> NodeLoop::adopt_membership() {
  members_changed_ = false;
  const Membership& now = node_.membership;
  {
    const std::lock_guard lock(mutex_);
    published_.membership = now;
  }
  TRUSS_TRY(check_own_record(now, node_.self.id, node_.self.incarnation));
  for (const MemberRecord& peer : peers_) {
    if (now.find(peer.id) == nullptr) endpoint_->remove_peer(peer.id);
  }
  for (const MemberRecord& member : now.members) {
    if (!std::ranges::contains(peers_, member.id, &MemberRecord::id))
      TRUSS_TRY(endpoint_->add_peer(member.id, member.url));
  }
  peers_ = now.members;
  return {};
}

void NodeLoop::publish() {
  const raft::BasicStatus now = raft().basic_status();
  node_.last_entry = {now.last_index, raft().term_at(now.last_index)};
  const std::lock_guard lock(mutex_);
  published_.leader = halted_ ? raft::kNoNode : leader_;
  published_.term = term_;
  published_.committed = now.hard_state.commit;
  published_.last_entry = node_.last_entry;
}

NodeStatus NodeLoop::status() const {
  const raft::Index applied = applies_.applied();
  const std::lock_guard lock(mutex_);
  NodeStatus status{node_.self.id,     published_.leader,
                    published_.term,   std::max(published_.committed, applied),
                    applied,           {},
                    published_.stopped};
  for (const MemberRecord& member : published_.membership.members)
    status.members.push_back({member.id, member.url, member.learner});
  return status;
}

void NodeLoop::stop(Error why) {
  if (halted_.exchange(true)) return;
  bool started = false;
  bool had_leader = false;
  {
    const std::lock_guard lock(mutex_);
    published_.stopped = why;
    started = published_.started;
    had_leader = std::exchange(published_.leader, raft::kNoNode) != raft::kNoNode;
  }
  halt("the node has stopped: " + why.message);
  if (!started) return;  // Node::open() returns the error.
  node_.logger.error("the node has stopped", {{"error", why.message}});
  if (had_leader) notify_of_leader();
  if (node_.options.on_stop) node_.callbacks->post([this, why] { node_.options.on_stop(why); });
}

void NodeLoop::halt(const std::string& reason) {
  halted_ = true;
  snapshots_.cancel();
  applies_.close();
  for (Calls* calls : {&node_.proposals, &node_.reads, &node_.changes}) calls->close(reason);
  node_.raft_executor->post([this] { disconnect(); });
}

void NodeLoop::disconnect() {
  endpoint_.reset();
  if (peer_checks_) peer_checks_->close();
}

void NodeLoop::shut_down() {
  halt("the node is being destroyed");
  node_.raft_executor->stop();
  node_.apply_executor->stop();
  node_.snapshot_executor->stop();
  for (Calls* calls : {&node_.proposals, &node_.reads, &node_.changes}) calls->detach();
  node_.callbacks->stop();
  log_.close();
}

// ReadyLoop::Owner

void NodeLoop::send(std::vector<raft::Message> messages) {
  if (!endpoint_) return;
  std::erase_if(messages, [this](const raft::Message& message) {
    if (message.type == raft::MessageType::kSnap) snapshots_.request(message);
    return message.type == raft::MessageType::kSnap || !peer_checks_->trusts(message.to) ||
           acks_.is_redundant(message, log_.hard_state().commit);
  });
  if (messages.empty()) return;
  // The messages may be for a member that the previous Ready has added.
  if (members_changed_ && !adopt_membership()) members_changed_ = true;
  endpoint_->send(std::move(messages));
}

Result<> NodeLoop::restore(const raft::Snapshot& snapshot) {
  TRUSS_ASSIGN(node_.membership, snapshots_.restore(snapshot));
  members_changed_ = true;
  queued_ = snapshot.metadata.index;
  node_.wake();
  return {};
}

void NodeLoop::apply(const raft::Entry& entry) {
  if (unreadable_) return;
  snapshots_.note_entry(entry);
  if (const Result<> dispatched = dispatch(entry); !dispatched) {
    unreadable_ = fail(node_.options.dir + ": entry " + std::to_string(entry.index.value()),
                       dispatched.error())
                      .error();
  }
}

/// Skipping an entry of a later release would let the nodes diverge.
Result<> NodeLoop::dispatch(const raft::Entry& entry) {
  if (const auto decision = decode_decision(entry)) return apply_decision(*decision);
  if (entry.data.empty()) return {};
  const auto proposal = decode_proposal(entry.data.view());
  if (!proposal || entry.type != raft::EntryType::kNormal)
    return fail(Code::kUnimplemented, "this release cannot read the entry; upgrade the node");
  if (proposal->kind == Proposal::Kind::kChangeRequest) {
    if (leader_ == node_.self.id && entry.term == term_) decisions_.add(*proposal, entry.index);
  } else if (snapshots_.note_command(entry.index)) {
    commands_.push_back(entry);
    if (proposal->call.run == node_.run) own_commands_.push_back(proposal->call.number);
  }
  return {};
}

Result<> NodeLoop::apply_decision(const Decision& decision) {
  for (const auto& step : steps_between(loop_.handed_over().conf_state, decision.membership))
    TRUSS_TRY(loop_.change_members(raft::as_v2(step)));
  node_.membership = decision.membership;
  members_changed_ = true;
  if (decision.call.run == node_.run) requests_.on_decision(decision);
  return {};
}

void NodeLoop::read(ByteView context) { reads_.append_range(submissions_.confirm_reads(context)); }

void NodeLoop::finish_ready() {
  const raft::Index through = loop_.handed_over().index;
  if (unreadable_ || (through == queued_ && reads_.empty())) return;
  queued_ = through;
  if (!own_commands_.empty() || !reads_.empty()) serving_until_ = node_.ticks + kElectionTicks;
  // A node that serves calls stays current, so that the next call does not wait for a backlog.
  const auto urgency =
      node_.ticks < serving_until_ ? ApplyQueue::Urgency::kNow : ApplyQueue::Urgency::kMayWait;
  node_.proposals.mark(own_commands_, Calls::Stage::kAccepted);
  own_commands_.clear();
  applies_.add(std::exchange(commands_, {}), std::exchange(reads_, {}), through, urgency);
}

// peer::EndpointOwner

/// A follower that has no room drops entries, and the leader sends them again.
bool NodeLoop::admit(const raft::Message& message) {
  if (halted_ || node_.membership.was_removed(message.from) || !peer_checks_->trusts(message.from))
    return false;
  if (message.type == raft::MessageType::kProp) {
    if (leader_ == node_.self.id) submissions_.hold_forwarded(message);
    return false;
  }
  if (message.type == raft::MessageType::kSnap) {
    return snap::decode_state_header(message.snapshot.data.view()) &&
           exists(node_.files,
                  snap::state_file_path(node_.options.dir, message.snapshot.metadata.index));
  }
  if (message.type != raft::MessageType::kApp || !has_payload(message)) return true;
  return !applies_.is_full() && check_space();
}

void NodeLoop::on_snapshot_sent(raft::NodeId to, bool delivered) {
  snapshots_.on_sent(to, delivered);
}

/// The transport does not know whether the peer is credible.
void NodeLoop::on_removed() { peer_checks_->ask_soon(); }

bool NodeLoop::is_removed(raft::NodeId id) const {
  const std::lock_guard lock(mutex_);
  return published_.membership.was_removed(id);
}

std::string NodeLoop::describe(ByteView request) {
  if (auto peer = decode_description(request); peer && peer->addressee == node_.self.id)
    node_.raft_executor->post([this, peer = *std::move(peer)] { peer_checks_->meet(peer); });
  const std::lock_guard lock(mutex_);
  return encode_description(
      {node_.self.id, published_.membership, published_.last_entry, node_.self.incarnation});
}

Result<std::unique_ptr<snap::DbReceiver>> NodeLoop::receive_file(
    std::optional<std::uint64_t> size) {
  if (applies_.is_full()) return fail(Code::kUnavailable, "the state machine is still busy");
  TRUSS_TRY(node_.space.for_snapshot(size.value_or(0)));
  return snap::DbReceiver::create(node_.files, node_.options.dir, size);
}

std::unique_ptr<snap::DbReceiver> NodeLoop::resume_file() {
  return snap::DbReceiver::resume(node_.files, node_.options.dir);
}

Result<> NodeLoop::check_file(const raft::Snapshot& snapshot) {
  return snapshots_.verify_file(snapshot.metadata.index);
}

}  // namespace truss::replica
