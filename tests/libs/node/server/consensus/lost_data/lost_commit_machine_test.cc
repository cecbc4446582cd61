#include "consensus/lost_data/lost_commit_machine.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <set>
#include <vector>

/// Enumerates short sequences of events, and checks the rules of the lost-commit machine after
/// each.
namespace truss::server::lost_commit::machine_test {

using enum raft::MessageType;
using commit_check::Origin;
using std::chrono::seconds;

constexpr Leadership kLeader{raft::NodeId(2), raft::Term(9)};
constexpr raft::SnapshotMark kOwnLast{raft::Index(10), raft::Term(3)};
const commit_check::CommittedLog kLog{kOwnLast, [](raft::Index) { return kOwnLast.term; },
                                      [](const raft::Entry&) { return false; }};

struct Input {
  Event event;
  bool conflicts = false;
  bool proves_quorum = false;
  raft::Message message{};
  commit_check::Response response{};
};

/// Returns a message of the leader that describes one entry. The leader has committed 20 entries.
raft::Message message_about(raft::MessageType type, std::uint64_t index, std::uint64_t term) {
  raft::Message m;
  m.type = type;
  m.from = kLeader.leader;
  m.term = kLeader.term;
  m.commit = raft::Index(20);
  m.index = m.snapshot.metadata.index = raft::Index(index);
  m.log_term = m.snapshot.metadata.term = raft::Term(term);
  return m;
}

std::vector<Input> all_inputs(Origin leader) {
  std::vector<Input> all{{Event::kTick},
                         {Event::kNoResponse},
                         {Event::kResponse},
                         {.event = Event::kNotLeading, .response = {leader}},
                         {Event::kSameHistory},
                         {Event::kForked, true},
                         {Event::kMessage, false, false, message_about(kHeartbeat, 10, 9)}};
  for (const bool conflicts : {false, true}) {
    for (const bool quorum : {false, true}) {
      const std::uint64_t term = quorum ? 9 : 8;
      for (const auto type : {kApp, kSnap}) {
        all.push_back(
            {Event::kMessage, conflicts, quorum, message_about(type, conflicts ? 10 : 20, term)});
      }
      all.push_back({Event::kResponse,
                     conflicts,
                     quorum,
                     {},
                     {.origin = leader,
                      .leads = true,
                      .last_index = raft::Index(21),
                      .commit = {raft::Index(20), raft::Term(term)},
                      .term = raft::Term(conflicts ? 4 : 3),
                      .leader = kLeader.leader,
                      .leader_term = kLeader.term}});
    }
  }
  return all;
}

Observations facts_of(const raft::Message& message, MonoTime now = {}) {
  return {.message = message,
          .log = kLog,
          .now = now,
          .heartbeat_interval = std::chrono::milliseconds(100),
          .election_timeout = seconds(1),
          .term = kLeader.term,
          .last_index = kOwnLast.index,
          .knows_commit_term = true,
          .can_compare = true,
          .leader_is_member = true,
          .snapshot = raft::Index(20)};
}

struct Enumeration {
  Origin own, leader;
  std::set<Phase>& reached;
  std::vector<Input> inputs = all_inputs(leader);

  static bool is_possible(const State& state, Event event) {
    if (event == Event::kSameHistory || event == Event::kForked)
      return state.phase == Phase::kComparing;
    return event == Event::kTick || event == Event::kMessage || state.asking;
  }

  void explore(const State& state, int depth, bool had_conflict, bool had_quorum) {
    reached.insert(state.phase);
    if (depth == 4 || state.phase == Phase::kStopped) return;
    for (const Input& input : inputs) {
      if (!is_possible(state, input.event)) continue;
      Observations facts = facts_of(input.message, MonoTime() + seconds(depth));
      facts.origin = own;
      facts.response = input.response;
      const Step next = step(state, input.event, facts);
      const bool conflict = had_conflict || input.conflicts;
      const bool quorum = had_quorum || input.proves_quorum;
      check(next, input, conflict, quorum);
      explore(next.state, depth + 1, conflict, quorum);
    }
  }

  void check(const Step& next, const Input& input, bool conflict, bool quorum) const {
    const State& state = next.state;
    const auto does = [&](Action action) { return std::ranges::count(next.actions, action) > 0; };
    const bool ends = does(Action::kStop) || does(Action::kExitNotRestored);
    const bool is_former = state.phase == Phase::kFormerCluster;
    REQUIRE(is_outvoted(state) == (conflict && quorum && !is_former));
    REQUIRE(ends == (state.phase == Phase::kStopped));
    if (does(Action::kTurnClientsAway)) REQUIRE(is_outvoted(state));
    if (conflict) REQUIRE((rejects_leader(state) && !next.admit));
    if (is_former) REQUIRE(own == Origin::kChosen);
    if (!conflict && rejects_leader(state)) {
      REQUIRE((state.only_restore && leader == Origin::kBootstrapped && !quorum));
    }
    if (next.admit && input.message.type == kSnap) REQUIRE(state.compared == raft::Index(20));
    // A phase that waits for a response must get one.
    if (state.phase == Phase::kAsking || state.phase == Phase::kOutvoted) {
      REQUIRE((state.asking || state.attempts_left > 0));
    }
  }
};

TEST_CASE("lost commit: a member is outvoted exactly if it has seen a conflict and a quorum") {
  std::set<Phase> reached;
  const auto origins = {Origin::kOther, Origin::kBootstrapped, Origin::kChosen};
  for (const Origin own : origins) {
    for (const Origin leader : origins) {
      for (const bool only_restore : {false, true}) {
        if (only_restore && own != Origin::kChosen) continue;
        const State first =
            start({.with = kLeader, .entry = kOwnLast, .only_restore = only_restore});
        Enumeration{own, leader, reached}.explore(first, 0, false, false);
      }
    }
  }
  CHECK(reached.size() == static_cast<std::size_t>(Phase::kStopped) + 1);
}

TEST_CASE("lost commit: a member votes for every log except that of a rejected leader") {
  const auto rejects = [](Phase phase, std::uint64_t from, std::uint64_t log_term) {
    raft::Message request = message_about(kVote, 21, log_term);
    request.from = raft::NodeId(from);
    return rejects_candidate({.with = kLeader, .phase = phase}, facts_of(request));
  };
  for (std::uint64_t log_term = 2; log_term <= 10; ++log_term) {
    CHECK_FALSE(rejects(Phase::kFollowing, 2, log_term));
    CHECK(rejects(Phase::kConflicting, 2, log_term) == (log_term <= 9));
    CHECK(rejects(Phase::kConflicting, 3, log_term) == (log_term == 9));
  }
}

TEST_CASE("lost commit: a silent leader is forgotten, unless it has outvoted the member") {
  const raft::Message none;
  CHECK_FALSE(has_expired({.phase = Phase::kConflicting}, facts_of(none, MonoTime() + seconds(9))));
  CHECK(has_expired({.phase = Phase::kConflicting}, facts_of(none, MonoTime() + seconds(10))));
  CHECK_FALSE(has_expired({.phase = Phase::kOutvoted}, facts_of(none, MonoTime() + seconds(60))));
}

}  // namespace truss::server::lost_commit::machine_test
