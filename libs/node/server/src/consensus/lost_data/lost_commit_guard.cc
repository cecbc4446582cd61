#include "consensus/lost_data/lost_commit_guard.h"

#include <algorithm>
#include <utility>

#include "truss/common/crc32c.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/snap/snap_file.h"

namespace truss::server {
namespace {

constexpr std::size_t kMaxCheckedLeaders = 16;
constexpr std::size_t kMaxHeldAppends = 64;
/// The search for the last request of a client skips at most this many startup entries.
constexpr int kMaxSkippedEntries = 16;

bool is_snapshot_message(const raft::Message& message) {
  return message.type == raft::MessageType::kSnap;
}

bool is_in_every_quorum(const raft::ConfState& conf, raft::NodeId id) {
  return conf.voters.size() <= 2 && std::ranges::count(conf.voters, id) > 0;
}

/// Returns the response if it comes from this leader, or from one of its followers.
std::optional<commit_check::Response> response_for(lost_commit::Leadership with,
                                                   const Result<std::string>& body) {
  auto response = body ? commit_check::Response::decode(*body) : std::nullopt;
  const bool follows =
      response && response->leader == with.leader && response->leader_term == with.term;
  return follows || (response && response->leads) ? response : std::nullopt;
}

}  // namespace

LostCommitGuard::LostCommitGuard(RaftContext& raft, const LostDataGuard& lost_data,
                                 Database database)
    : member_(raft.member),
      raft_(raft),
      lost_data_(lost_data),
      database_(std::move(database)),
      origin_(commit_check::origin_of(member_.config, member_.id, lost_data.state().authoritative)),
      restore_(member_, *raft.log, lost_data.state().restored, database_.revision),
      log_{{},
           [this](raft::Index index) { return raft_.node->term_at(index); },
           [this](const raft::Entry& entry) {
             const auto stored = stored_entry({entry.index, entry.term});
             return stored && stored->data != entry.data && is_client_request(*stored);
           }},
      holders_(raft, [this](const auto& response) { return has_returned(response); }) {}

// --- Events ----------------------------------------------------------------------------------

bool LostCommitGuard::intercepts(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.from == member_.id || raft::is_storage_thread(message.from)) return false;
  const bool from_leader =
      message.type == kApp || message.type == kHeartbeat || message.type == kSnap;
  const bool elects =
      asks_vote(message) || message.type == kVoteResp || message.type == kPreVoteResp;
  for (auto& [with, check] : checks_) {
    const bool is_sender = with == lost_commit::Leadership{message.from, message.term};
    if (check.probe.is_answered_by(message)) {
      if (is_sender) handle(check, lost_commit::Event::kProbeResponse, observe(no_message_));
      return true;
    }
    if (elects && check.deferred) return true;
    // The sender of a transfer relies on entries that this member may have lost.
    const bool is_doubted = is_sender && check.state.is_doubted && !check.state.is_confirmed;
    if (message.type == kTimeoutNow && (check.deferred || is_doubted)) return true;
    if (!rejects_leader(check.state)) continue;
    if (is_outvoted(check.state) && !(is_sender && from_leader)) return true;
    if (is_sender && message.type == kReadIndexResp) return true;
    if (asks_vote(message) && rejects_candidate(check.state, observe(message))) return true;
  }
  // The log of a restored leader is shorter than that of a member which was not restored.
  if (message.type == kAppResp && !lost_data_.state().restored) {
    holders_.examine_acknowledgment(message);
  }
  // LostDataGuard decides what the only voter does about another leader.
  return from_leader && message.to == member_.id && !raft_.is_sole_voter() &&
         !admit_from_leader(message);
}

bool LostCommitGuard::admit_from_leader(const raft::Message& message) {
  const lost_commit::Observations facts = observe(message);
  const auto found = checks_.find({message.from, message.term});
  if (found != checks_.end()) return handle(found->second, lost_commit::Event::kMessage, facts);
  // Only a member without a leader could win the election after an outdated leader's deposition.
  if (is_outdated(facts) && raft_.soft.leader != raft::kNoNode && !facts.reveals_loss) return true;
  return handle(begin_check(facts), lost_commit::Event::kMessage, facts);
}

void LostCommitGuard::tick() {
  const lost_commit::Observations facts = observe(no_message_);
  std::erase_if(checks_, [&](const auto& entry) {
    return !entry.second.deferred && has_expired(entry.second.state, facts);
  });
  bool has_conflict = false;
  for (auto& [with, check] : checks_) {
    if (with.term < facts.term) check.held.clear();
    handle(check, lost_commit::Event::kTick, facts);
    has_conflict |= check.state.phase == lost_commit::Phase::kConflicting;
  }
  member_.status.has_conflicting_leader = has_conflict;
  holders_.tick();
}

LostCommitGuard::Check& LostCommitGuard::begin_check(const lost_commit::Observations& facts) {
  if (checks_.size() == kMaxCheckedLeaders) {
    checks_.erase(std::ranges::min_element(
        checks_, {}, [](const auto& entry) { return entry.second.state.last_heard; }));
  }
  lost_commit::State state{
      .with = {facts.message.from, facts.message.term},
      .began = facts.now,
      .entry = log_.last,
      .must_have_entry = !is_outdated(facts) && facts.knows_commit_term,
      .only_restore = !is_outdated(facts) && restore_.is_current(),
      .is_first = !std::exchange(has_met_leader_, true),
      .is_established = facts.restored || log_.last.index > raft_.commit_at_start};
  if (const auto request = last_request()) {
    state.entry.index = request->index;
    state.checksum = crc32c(request->data.view());
  }
  return checks_[state.with] = Check{lost_commit::start(state)};
}

/// Returns the check that was once in the state `earlier`, or null if it has expired since.
LostCommitGuard::Check* LostCommitGuard::find_check(const lost_commit::State& earlier) {
  const auto found = checks_.find(earlier.with);
  const bool is_same = found != checks_.end() && found->second.state.began == earlier.began;
  return is_same ? &found->second : nullptr;
}

lost_commit::Observations LostCommitGuard::observe(const raft::Message& message) {
  const raft::BasicStatus own = raft_.node->basic_status();
  log_.last = {own.hard_state.commit, raft_.node->term_at(own.hard_state.commit)};
  // The member may have forgotten a term, or have taken its commit index from a peer's database.
  const bool is_inferred = database_.commit_is_inferred && log_.last.index == raft_.commit_at_start;
  return {.message = message,
          .log = log_,
          .now = raft_.now(),
          .heartbeat_interval = member_.config.heartbeat_interval,
          .election_timeout = member_.config.election_timeout,
          .term = own.hard_state.term,
          .last_index = own.last_index,
          .origin = origin_,
          .restored = lost_data_.state().restored,
          .knows_commit_term = !is_catching_up(lost_data_.state()) && !is_inferred,
          .can_probe = !is_in_every_quorum(raft_.conf, member_.id),
          .reveals_loss = lost_data_.reveals_loss(message)};
}

/// An action may cause a further event, so the new state is adopted first.
bool LostCommitGuard::handle(Check& check, lost_commit::Event event,
                             lost_commit::Observations facts) {
  const bool has_replayed = raft_.applied >= raft_.commit_at_start;
  facts.holds_messages = !check.held.empty();
  facts.can_compare = has_replayed && !comparing_;
  facts.can_ask = has_replayed || std::ranges::count(peers_after_loss(member_),
                                                     check.state.with.leader, &Member::id) > 0;
  const lost_commit::Step next = step(check.state, event, facts);
  check.state = next.state;
  for (const lost_commit::Action action : next.actions) perform(check, action, facts.message);
  if (check.deferred && check.state.phase != lost_commit::Phase::kAsking) {
    raft_.step(*std::exchange(check.deferred, std::nullopt));
  }
  return next.admit && !rejects_leader(check.state);
}

// --- Actions ---------------------------------------------------------------------------------

void LostCommitGuard::perform(Check& check, lost_commit::Action action,
                              const raft::Message& message) {
  using enum lost_commit::Action;
  const lost_commit::Leadership with = check.state.with;
  switch (action) {
    case kAsk:
      return ask(check.state);
    case kCompare:
      return compare_databases(check.state, message.snapshot.metadata.index);
    case kHold:
      if (is_snapshot_message(message)) {
        std::erase_if(check.held, is_snapshot_message);
        check.held.insert(check.held.begin(), message);
      } else if (check.held.size() < kMaxHeldAppends) {
        check.held.push_back(message);
      }
      return;
    case kRelease:
      for (raft::Message& held : std::exchange(check.held, {})) raft_.step(std::move(held));
      return;
    case kDropHeld:
      return check.held.clear();
    case kReject:
      member_.status.has_conflicting_leader = true;
      for (const raft::Message& held : std::exchange(check.held, {})) discard_database_of(held);
      discard_database_of(message);
      if (raft_.term() == with.term &&
          raft_.node->basic_status().soft_state.leader == with.leader) {
        raft_.node->forget_leader();
      }
      return;
    case kInvite: {
      std::vector<raft::Message> response(1);
      response[0].type = raft::MessageType::kHeartbeatResp;
      response[0].from = member_.id;
      response[0].to = with.leader;
      response[0].term = with.term;
      return member_.env.transport.send(std::move(response));
    }
    case kProbe:
      return check.probe.send(member_, with.leader);
    case kDefer:
      check.deferred = message;
      return;
    case kReport:
      return report(check.state);
    case kTurnClientsAway:
      return member_.health.record_lost_commit();
    case kStop:
      return stop(check.state);
    case kExitNotRestored:
      discard_received_databases();
      return member_.env.process.fatal(
          not_restored_advice("leader " + id_text(with.leader), member_.config));
  }
}

/// A member that was added during this member's absence has no known URL. Its followers answer for
/// it, because its log contains their committed entries.
void LostCommitGuard::ask(const lost_commit::State& state) {
  const lost_commit::Leadership with = state.with;
  std::vector<Member> asked = peers_after_loss(member_);
  const bool knows_leader = std::ranges::count(asked, with.leader, &Member::id) > 0;
  std::erase_if(asked, [&](const Member& peer) { return knows_leader && peer.id != with.leader; });
  const commit_check::Request request{member_.id, with.leader, with.term, state.entry.index};
  call_peers(
      raft_, std::move(asked), {member_.cluster, kCommitCheckExtension, request.encode()},
      [this, state, knows_leader](const PeerBodies& bodies) {
        if (Check* check = find_check(state)) on_responses(*check, bodies, knows_leader);
      },
      [with](const auto& body) { return response_for(with, body).has_value(); });
}

void LostCommitGuard::on_responses(Check& check, const PeerBodies& bodies, bool from_leader) {
  using enum lost_commit::Event;
  const lost_commit::Leadership with = check.state.with;
  lost_commit::Observations facts = observe(no_message_);
  facts.leader_is_member = lists_member(member_, with.leader);
  facts.leader_is_removed = member_.membership.is_removed(with.leader);
  const auto vouches = [&](const auto& body) { return response_for(with, body).has_value(); };
  const auto rejects = [](const auto& body) {
    return !body && commit_check::is_rejection(body.error());
  };
  if (const auto found = std::ranges::find_if(bodies, vouches); found != bodies.end()) {
    facts.response = *response_for(with, *found);
    handle(check, kResponse, facts);
  } else if (from_leader && bodies.front()) {
    if (const auto response = commit_check::Response::decode(*bodies.front())) {
      facts.response.origin = response->origin;
    }
    handle(check, kNotLeading, facts);
  } else {
    handle(check, std::ranges::all_of(bodies, rejects) ? kResponse : kNoResponse, facts);
  }
}

void LostCommitGuard::compare_databases(const lost_commit::State& state, raft::Index snapshot) {
  comparing_ = true;
  database_.compare(snapshot, [this, state, snapshot](bool forked) {
    raft_.mailbox.run([this, state, snapshot, forked] {
      comparing_ = false;
      Check* const check = find_check(state);
      if (check == nullptr || member_.stopping) return;
      lost_commit::Observations facts = observe(no_message_);
      facts.snapshot = snapshot;
      handle(*check, forked ? lost_commit::Event::kForked : lost_commit::Event::kSameHistory,
             facts);
    });
  });
}

void LostCommitGuard::report(const lost_commit::State& state) const {
  const bool guards_restore = state.phase == lost_commit::Phase::kGuardingRestore;
  member_.logger().log(
      origin_ == commit_check::Origin::kChosen ? LogLevel::kWarn : LogLevel::kError,
      guards_restore
          ? "ignoring a leader that may not have been restored, until it has a quorum without this "
            "member; if it has the data from before the restore, stop it; otherwise start the "
            "other "
            "members (see docs/guides/lost-writes.md)"
          : "ignoring a leader that lacks this member's committed entries; if it has the data from "
            "before this cluster was restored, recreated or forced, stop it; otherwise keep the "
            "directories of both members (see docs/guides/lost-writes.md)",
      {{"from", id_text(state.with.leader)}, {"term", state.with.term.value()}});
}

/// Raft gets no further message while the peers are notified.
void LostCommitGuard::stop(const lost_commit::State& state) {
  member_.health.record_lost_commit();
  const LostCommit proof{.member = member_.id,
                         .cluster = member_.cluster,
                         .commit = last_committed().index,
                         .leader = state.with.leader,
                         .leader_term = state.with.term,
                         .conflict = state.conflict,
                         .peers = peers_after_loss(member_)};
  // On a full disk, this makes room for the marker.
  discard_received_databases();
  record_lost_commit(member_.env.for_recovery(), member_.dir, proof);
  holders_.record(member_.id, proof.commit);
  raft_.node->step_down();
  raft_.node->forget_leader();
  call_peers(raft_, proof.peers, proof.report(), [this, proof](const PeerBodies&) {
    discard_received_databases();
    member_.env.process.fatal(lost_commit_advice(proof, member_.dir));
  });
}

/// Removes the database of one rejected snapshot. The others may come from this member's own side.
void LostCommitGuard::discard_database_of(const raft::Message& message) const {
  const raft::Index index = message.snapshot.metadata.index;
  if (!is_snapshot_message(message) || index <= last_committed().index) return;
  (void)member_.env.files.remove(received_db_path(member_.dir.snap, index));
  (void)member_.env.files.sync_dir(member_.dir.snap);
}

/// Removes the databases of the snapshots that raft has not accepted. They belong to the other
/// history, and an operator or a repair could take them for this member's data.
void LostCommitGuard::discard_received_databases() const {
  FileSystem& files = member_.env.files;
  const raft::Index commit = last_committed().index;
  for (const std::string& name :
       files.list(member_.dir.snap).value_or(std::vector<std::string>())) {
    if (snap::parse_snap_db_file_name(name) > commit)
      (void)files.remove(join_path(member_.dir.snap, name));
  }
  (void)files.sync_dir(member_.dir.snap);
}

// --- The other side --------------------------------------------------------------------------

Result<std::string> LostCommitGuard::respond(ByteView body,
                                             const std::optional<wal::SyncRecord>& record) const {
  const auto request = commit_check::Request::decode(body);
  if (!request) return fail(Code::kInvalidArgument, "the commit check is malformed");
  const raft::BasicStatus own = raft_.node->basic_status();
  commit_check::Response response{origin_};
  // A member that has bootstrapped again after a wipe can lead in an old term, but has no peers.
  if (!lists_member(member_, request->from)) return response.encode();
  response.leads = request->leader == member_.id && request->term == own.hard_state.term &&
                   own.soft_state.role == raft::Role::kLeader;
  const raft::SnapshotMark commit = last_committed();
  // The bootstrap entries of a wiped member need not be those of its cluster.
  if (!response.leads && commit.term <= kBootstrapTerm) return response.encode();
  response.commit = commit;
  response.leader = checked_leader();
  response.leader_term = own.hard_state.term;
  if (response.leads) {
    response.last_index = own.last_index;
  } else if (request->index > commit.index) {
    return response.encode();
  }
  response.term = raft_.node->term_at(request->index);
  if (const auto entry = stored_entry({request->index, response.term})) {
    response.checksum = crc32c(entry->data.view());
  }
  // The record can be outdated, but its committed entries are never replaced.
  if (response.term == raft::Term() && record && request->index <= record->state.commit &&
      record->identity == wal::Identity{member_.id, member_.cluster.value()}) {
    response.term = record->log.term_at(request->index).value_or(raft::Term());
  }
  return response.encode();
}

/// Whether the holder has checked this member's leader, and has committed an entry of its term.
bool LostCommitGuard::has_returned(const commit_check::Response& holder) {
  return holder.leader != raft::kNoNode && holder.leader == checked_leader() &&
         holder.leader_term == raft_.term() && holder.commit.term == raft_.term() &&
         !find_conflict(observe(no_message_).log, holder.commit);
}

// --- Helpers ---------------------------------------------------------------------------------

/// Returns the current leader, unless this member may yet find, or has found, a conflict with it.
raft::NodeId LostCommitGuard::checked_leader() const {
  const raft::BasicStatus own = raft_.node->basic_status();
  const lost_commit::Leadership current{own.soft_state.leader, own.hard_state.term};
  for (const auto& [with, check] : checks_) {
    const bool in_doubt =
        with == current && (check.state.phase != lost_commit::Phase::kFollowing ||
                            (check.state.is_doubted && !check.state.is_confirmed));
    if (in_doubt || is_outvoted(check.state)) return raft::kNoNode;
  }
  return current.leader;
}

raft::SnapshotMark LostCommitGuard::last_committed() const {
  const raft::Index commit = raft_.node->basic_status().hard_state.commit;
  return {commit, raft_.node->term_at(commit)};
}

/// Returns the last committed request of a client, if only startup entries of its term follow it.
std::optional<raft::Entry> LostCommitGuard::last_request() const {
  auto entry = stored_entry(last_committed());
  for (int i = 0; i < kMaxSkippedEntries && entry && is_startup_entry(*entry); ++i) {
    entry = stored_entry({entry->index - 1, entry->term});
  }
  return entry && is_client_request(*entry) ? entry : std::nullopt;
}

/// Returns nullopt if the entry is compacted or is not synced yet.
std::optional<raft::Entry> LostCommitGuard::stored_entry(raft::SnapshotMark mark) const {
  std::vector<raft::Entry> found;
  if (mark.index > raft_.log->last_index() ||
      !raft_.log->entries(mark.index, mark.index + 1, UINT64_MAX, found) ||
      found.front().term != mark.term) {
    return std::nullopt;
  }
  return std::move(found.front());
}

}  // namespace truss::server
