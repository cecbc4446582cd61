#include "consensus/lost_data/lost_data_machine.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>

#include "truss/raft/codec.h"
#include "truss/recovery/log_gap.h"
#include "truss/wal/sync_record.h"

/// Runs the state machine for every combination of a set of states, situations and events.
namespace truss::server::lost_data {
namespace {

using raft::Index;
using raft::MessageType;
using raft::NodeId;
using raft::Term;
using std::chrono::seconds;
using Kind = LostData::Kind;

// The member has the ID 1. It started with the entries up to 5, of which 4 were committed.
constexpr NodeId kSelf{1};
constexpr NodeId kPeer{2};
constexpr Index kEnd{5};
constexpr Index kCommit{4};
constexpr Term kOwnTerm{3};
constexpr raft::SnapshotMark kExactEnd{Index(8), kOwnTerm};
constexpr raft::SnapshotMark kBoundedEnd{Index(), Term(5)};

raft::ConfState voters(std::uint64_t count) {
  raft::ConfState conf;
  for (std::uint64_t id = 1; id <= count; ++id) conf.voters.emplace_back(id);
  return conf;
}

State started_with(std::optional<LostData> marker, Term term = kOwnTerm) {
  return {.initial = {term, raft::kNoNode, kCommit}, .initial_end = kEnd, .loss_marker = marker};
}

std::vector<State> all_states() {
  std::vector<State> starts;
  for (const std::optional<LostData>& marker : std::vector<std::optional<LostData>>{
           std::nullopt, LostData{Kind::kWiped}, LostData{Kind::kBehind},
           LostData{Kind::kBehind, kPeer, Index(7)},
           LostData{Kind::kBehind, kPeer, Index(7), kBoundedEnd},
           LostData{Kind::kBehind, raft::kNoNode, Index(), kExactEnd},
           LostData{Kind::kBehind, kPeer, Index(), kExactEnd}, LostData{Kind::kContested, kPeer},
           LostData{Kind::kContested, kPeer, kEnd}}) {
    starts.push_back(start(started_with(marker), false).state);
  }
  for (const Term term : {kBootstrapTerm, kOwnTerm}) {
    starts.push_back(start(started_with({}, term), true).state);
    starts.push_back(starts.back());
    starts.back().awaits_quorum = false;
  }
  const std::vector<std::function<void(State&)>> variations{
      [](State&) {},
      [](State& s) { s.blank = s.listening = true; },
      [](State& s) { s.forced = s.authoritative = true; },
      [](State& s) { s.restored = s.authoritative = true; },
      [](State& s) { s.reading = s.read_is_outdated = true; },
      [](State& s) { s.ignored_term = Term(4); },
      [](State& s) {
        s.failed_polls = s.failed_queries = 100;
        s.deadline = seconds(1);
      }};
  std::vector<State> states;
  for (const State& state : starts) {
    for (const auto& vary : variations) vary(states.emplace_back(state));
  }
  return states;
}

raft::Message message_of(MessageType type, NodeId from, Term term, raft::SnapshotMark position) {
  raft::Message message;
  message.type = type;
  message.from = from;
  message.to = kSelf;
  message.term = term;
  message.index = message.commit = position.index;
  message.log_term = position.term;
  if (type == MessageType::kApp) message.entries.resize(1);
  return message;
}

std::vector<raft::Message> all_messages() {
  std::vector<raft::Message> messages;
  for (const MessageType type : {MessageType::kVote, MessageType::kPreVote, MessageType::kApp,
                                 MessageType::kHeartbeat, MessageType::kSnap}) {
    for (const NodeId from : {kPeer, NodeId(3)}) {
      for (const std::uint64_t term : {0, 2, 3, 4, 5}) {
        for (const raft::SnapshotMark position : {raft::SnapshotMark{Index(3), kBootstrapTerm},
                                                  {Index(7), kOwnTerm},
                                                  kExactEnd,
                                                  {Index(9), Term(5)}}) {
          messages.push_back(message_of(type, from, Term(term), position));
        }
      }
    }
  }
  return messages;
}

Observations facts_of(const State& state, const raft::Message& message,
                      const raft::ConfState& conf) {
  return {.message = message,
          .conf = conf,
          .self = kSelf,
          .election_timeout = seconds(1),
          .term = kOwnTerm,
          .applied = kCommit,
          .last_index = kEnd,
          .durable_end = {kEnd, kOwnTerm},
          .restored_end = kEnd,
          .only_bootstrap = state.awaits_first_entry,
          .sole_voter = conf.voters.size() == 1,
          .peers = conf.voters.size() - 1};
}

const std::vector<std::function<void(Observations&)>> kSituations{
    [](Observations&) {},
    [](Observations& f) { f.applied = Index(1); },
    [](Observations& f) { f.applied = kEnd; },
    [](Observations& f) {
      f.applied = kEnd;
      f.has_own_requests = f.leads = f.sole_voter;
      f.uptime = seconds(100);
    },
    [](Observations& f) {
      f.leader = kPeer;
      f.term = Term(5);
      f.durable_end = kExactEnd;
      f.last_index = kExactEnd.index;
      f.only_bootstrap = false;
    },
    [](Observations& f) { f.sender_is_removed = f.is_removed = true; },
    [](Observations& f) { f.awaits_sender = true; }};

const std::vector<std::function<void(Observations&)>> kResponses{
    [](Observations&) {},
    [](Observations& f) { f.listing_peers = f.peers; },
    [](Observations& f) { f.connected_peers = f.peers; },
    [](Observations& f) { f.listing_peers = f.peer_knows_run = true; },
    [](Observations& f) { f.peer_knows_removal = true; },
    [](Observations& f) { f.gap_is_uncommitted = true; },
    [](Observations& f) { f.gap_is_uncommitted = f.conf_change_pending = true; },
    [](Observations& f) { f.gap_has_no_copy = true; }};

using Visit = std::function<void(const State&, Event, const Observations&)>;

void for_each_event(const State& state, const raft::ConfState& conf,
                    const std::function<void(Observations&)>& situation, const Visit& visit) {
  static const std::vector<raft::Message> messages = all_messages();
  for (const raft::Message& message : messages) {
    Observations facts = facts_of(state, message, conf);
    situation(facts);
    visit(state, Event::kMessage, facts);
  }
  for (int i = 0; i <= static_cast<int>(Event::kRemoved); ++i) {
    const auto event = static_cast<Event>(i);
    // The guard reports this event only after the action kRemoveLossMarker.
    if (event == Event::kMessage || (event == Event::kLossMarkerRemoved && !state.loss_marker))
      continue;
    for (const raft::Message& message :
         {raft::Message(), message_of(MessageType::kApp, kPeer, Term(4), kExactEnd)}) {
      for (const auto& response : kResponses) {
        Observations facts = facts_of(state, message, conf);
        situation(facts);
        response(facts);
        visit(state, event, facts);
      }
    }
  }
}

bool has(const Step& next, Action action) { return std::ranges::count(next.actions, action) > 0; }

bool same_marker(const std::optional<LostData>& a, const std::optional<LostData>& b) {
  if (!a || !b) return !a && !b;
  return a->kind == b->kind && a->leader == b->leader && a->index == b->index &&
         a->required_end == b->required_end;
}

/// Whether the candidate has every committed entry that a member with this marker can have lost.
bool has_lost_entries(const LostData& loss, const Observations& f) {
  const raft::Message& m = f.message;
  if (loss.has_required_end() && !wal::is_behind({m.index, m.log_term}, loss.required_end))
    return true;
  if (loss.is_exact() || m.index < loss.index) return false;
  if (loss.has_required_end()) return m.from == loss.leader && m.term >= loss.required_end.term;
  return f.conf.voters.size() == 2 && m.from == kPeer && f.applied >= kCommit;
}

/// Whether the step proves that the marker is no longer needed.
bool may_remove_marker(const State& s, Event event, const Observations& f) {
  if (s.phase == Phase::kContested) {
    const bool forked = f.has_own_requests || s.loss_marker->index != Index();
    return event == Event::kTick ? f.uptime >= seconds(10) : !asks_vote(f.message) && !forked;
  }
  if (!is_catching_up(s)) return false;
  if (event == Event::kReadSucceeded) return s.phase == Phase::kBoundedLoss && !s.read_is_outdated;
  if (event == Event::kFetchProgress) {
    return restores_log(s) && f.gap_is_uncommitted && !f.conf_change_pending;
  }
  const bool at_required_end =
      s.phase == Phase::kExactLoss && f.durable_end == s.loss_marker->required_end;
  return event == Event::kTick && f.applied >= kCommit && (f.sole_voter || at_required_end);
}

/// Returns the first invariant that the step breaks, or nullptr.
const char* broken_invariant(const State& s, Event event, const Observations& f, const Step& next) {
  const State& after = next.state;
  const Permissions& may = next.may;
  const raft::Message& m = f.message;
  const bool admits = may.vote || may.follow;
  const bool current = m.term >= f.term;

  // Permissions
  if (after.loss_marker.has_value() ==
      (after.phase == Phase::kTrusted || after.phase == Phase::kUnproven))
    return "exactly the restricted phases have a marker";
  if ((after.loss_marker || after.awaits_quorum || after.listening) &&
      (may.campaign || may.apply_early || may.state_term))
    return "a member that may have lost data relies neither on its log nor on its term";
  if (may.serve != (!after.loss_marker || after.loss_marker->kind == Kind::kContested))
    return "a member serves unless it has lost data";
  if (s.awaits_first_entry && f.only_bootstrap && may.propose)
    return "a member is not published before its log has grown";
  if (admits && (event != Event::kMessage || f.sender_is_removed || m.term == Term()))
    return "only raft messages of current members are admitted";
  if (s.phase == Phase::kWiped && (after.phase != s.phase || admits || !next.actions.empty()))
    return "a wiped member does nothing";

  // Votes
  if (may.vote && is_catching_up(s) && !has_lost_entries(*s.loss_marker, f))
    return "a candidate has every committed entry that the member has lost";
  if (may.vote && f.sole_voter && !is_catching_up(s))
    return "the only voter elects no unknown member";
  if (may.vote && after.phase == Phase::kUnproven &&
      (m.log_term > kBootstrapTerm || s.awaits_quorum))
    return "an unproven member votes only in the first election, after it has asked";

  // Leaders
  // The bootstrap of a single voter is a blank log, which has its own invariant below.
  if (may.follow && after.phase == Phase::kUnproven && !f.sole_voter)
    return "an unproven log does not grow";
  if (may.follow && current) {
    if (after.phase == Phase::kUnknownLoss) return "a leader first proves its quorum";
    if (after.phase == Phase::kBoundedLoss && m.term + 1 < after.loss_marker->required_end.term)
      return "a deposed leader is not followed";
    if (m.type == MessageType::kHeartbeat && m.commit > f.last_index)
      return "a leader that counts on lost entries gets no response";
    if (is_catching_up(after) && m.term == after.ignored_term)
      return "such a leader is ignored for its whole term";
    if (restores_log(after) && (m.type == MessageType::kSnap || f.awaits_sender))
      return "a leader does not change a log that is still being restored";
    if (f.sole_voter && !is_catching_up(s) && (f.has_own_requests || s.authoritative || s.blank))
      return "the only voter follows no unknown member that has a different history";
  }

  // The marker
  if (!same_marker(s.loss_marker, after.loss_marker) && event != Event::kLossMarkerRemoved &&
      !has(next, Action::kSaveLossMarker))
    return "every change of the marker is saved";
  if (s.loss_marker && !after.loss_marker && event != Event::kLossMarkerRemoved)
    return "the marker leaves the disk before it leaves the state";
  if (has(next, Action::kRemoveLossMarker) && !may_remove_marker(s, event, f))
    return "the marker is removed only with a proof";
  if (!s.loss_marker && is_catching_up(after) && !has(next, Action::kStepDown))
    return "a member steps down when it finds a loss";
  if (after.phase == Phase::kWiped && s.phase != Phase::kWiped && !f.only_bootstrap && !s.blank &&
      !f.is_removed)
    return "a directory with data of its own is never marked as wiped";
  if (s.reading && has(next, Action::kRead)) return "one read is in flight at a time";
  if (s.awaits_quorum && f.only_bootstrap && f.peer_knows_run && !after.awaits_quorum)
    return "a member that has run takes no part in a first election";
  return nullptr;
}

TEST_CASE("every step of the lost-data machine keeps the safety invariants") {
  std::set<std::string> broken;
  std::set<Action> actions;
  std::set<Phase> voting;
  const Visit check = [&](const State& state, Event event, const Observations& facts) {
    const Step next = step(state, event, facts);
    for (const Action action : next.actions) actions.insert(action);
    if (next.may.vote) voting.insert(next.state.phase);
    if (const char* invariant = broken_invariant(state, event, facts, next)) {
      broken.insert(std::string(invariant) + ": phase " +
                    std::to_string(static_cast<int>(state.phase)) + ", event " +
                    std::to_string(static_cast<int>(event)));
    }
  };
  for (const State& state : all_states()) {
    for (const std::uint64_t count : {1, 2, 3}) {
      for (const auto& situation : kSituations) {
        for_each_event(state, voters(count), situation, check);
      }
    }
  }
  for (const std::string& invariant : broken) FAIL_CHECK(invariant);
  // A machine that does nothing would keep the invariants too.
  CHECK(actions.size() == static_cast<std::size_t>(Action::kExitNoCopy) + 1);
  CHECK(voting.size() == static_cast<std::size_t>(Phase::kWiped));
}

TEST_CASE("a read does not end a loss if a leader has revealed missing entries since it began") {
  const raft::ConfState conf = voters(3);
  const raft::Message heartbeat = message_of(MessageType::kHeartbeat, kPeer, Term(4), kExactEnd);
  State state = start(started_with(LostData{Kind::kBehind, kPeer, kEnd, kBoundedEnd}), false).state;
  Observations facts = facts_of(state, heartbeat, conf);
  facts.term = Term(4);
  facts.leader = kPeer;
  const Step reading = step(state, Event::kTick, facts);
  REQUIRE(has(reading, Action::kRead));
  CHECK(has(step(reading.state, Event::kReadSucceeded, facts), Action::kRemoveLossMarker));
  state = step(reading.state, Event::kMessage, facts).state;
  CHECK_FALSE(has(step(state, Event::kReadSucceeded, facts), Action::kRemoveLossMarker));
}

TEST_CASE("the end of a contest does not remove the marker of a later loss") {
  const raft::ConfState conf = voters(3);
  const raft::Message heartbeat = message_of(MessageType::kHeartbeat, kPeer, Term(4), kExactEnd);
  State state = start(started_with(LostData{Kind::kContested, kPeer}), false).state;
  Observations facts = facts_of(state, heartbeat, conf);
  state = step(state, Event::kMessage, facts).state;
  REQUIRE(state.phase == Phase::kUnknownLoss);
  facts.uptime = seconds(100);
  CHECK_FALSE(has(step(state, Event::kTick, facts), Action::kRemoveLossMarker));
}

TEST_CASE("requests for lost entries keep the wire format of release 0.9.0") {
  const raft::Message request =
      raft::decode_message(EntryRequest{kEnd, kExactEnd}.encode()).value();
  CHECK(request.commit == kEnd);
  CHECK(raft::SnapshotMark{request.index, request.log_term} == kExactEnd);
  const raft::Message response =
      raft::decode_message(EntryResponse{std::vector<raft::Entry>(2), kExactEnd, true}.encode())
          .value();
  CHECK(response.entries.size() == 2);
  CHECK(raft::SnapshotMark{response.index, response.log_term} == kExactEnd);
  CHECK(response.reject);
}

}  // namespace
}  // namespace truss::server::lost_data
