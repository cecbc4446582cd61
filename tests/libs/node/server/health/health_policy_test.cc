#include "health/health_policy.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>

/// Enumerates the health policy for a cluster of three: every fault, with every pair of peers.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// A kind of peer, and how it compares with a member whose delay is one second.
struct PeerKind {
  const char* name;
  PeerHealth health;
  bool serves;     ///< it can serve clients
  bool is_prompt;  ///< its delays are clearly shorter
  bool has_space;
};

constexpr PeerHealth responding(Condition condition, Duration delay, bool full = false) {
  return {{}, true, true, condition, full, delay};
}

constexpr std::array<PeerKind, 7> kPeerKinds = {{
    {"healthy", responding(Condition::kHealthy, 250ms), true, true, true},
    {"nearly as slow", responding(Condition::kHealthy, 251ms), true, false, true},
    {"degraded", responding(Condition::kDegraded, 0ms), true, true, true},
    {"failing", responding(Condition::kFailing, 0ms), false, true, true},
    {"full", responding(Condition::kFailing, 0ms, true), false, true, false},
    {"unreachable", {.id = {}, .known = true}, false, false, false},
    {"not heard yet", {}, false, false, false},
}};

/// A fault, and what it means for a leader.
struct FaultRow {
  Fault fault;
  Condition condition;
  bool yields;
  Duration wait;
  bool needs_quorum;
  bool is_local;  ///< a handover is certain to help
};

constexpr std::array<FaultRow, 16> kFaultRows = {{
    {Fault::kDivergence, Condition::kFailing, true, 200ms, false, true},
    {Fault::kCorruption, Condition::kHealthy, false, 200ms, false, false},
    {Fault::kCorruption, Condition::kDegraded, true, 200ms, false, true},
    {Fault::kCorruption, Condition::kFailing, true, 200ms, false, true},
    {Fault::kRecovery, Condition::kFailing, true, 200ms, false, true},
    {Fault::kDiskFull, Condition::kDegraded, true, 200ms, false, true},
    {Fault::kDiskFull, Condition::kFailing, true, 200ms, false, true},
    {Fault::kSlowWal, Condition::kDegraded, true, 600ms, true, false},
    {Fault::kSlowWal, Condition::kFailing, true, 200ms, true, true},
    {Fault::kSlowDatabase, Condition::kDegraded, true, 200ms, false, false},
    {Fault::kCpuStarved, Condition::kDegraded, true, 200ms, true, false},
    {Fault::kCpuStarved, Condition::kFailing, true, 200ms, true, false},
    {Fault::kSlowLink, Condition::kDegraded, false, 200ms, true, false},
    {Fault::kSlowLink, Condition::kFailing, true, 200ms, true, false},
    {Fault::kApplyBacklog, Condition::kDegraded, true, 200ms, false, false},
    {Fault::kApplyBacklog, Condition::kFailing, true, 200ms, false, false},
}};

HealthInputs policy_facts(const FaultRow& row, const std::vector<PeerKind>& peers) {
  HealthInputs facts{.self = raft::NodeId(1), .heartbeat = 100ms, .election_timeout = 1s};
  facts.faults.at(static_cast<std::size_t>(row.fault)) = row.condition;
  facts.disk_full = row.fault == Fault::kDiskFull && row.condition == Condition::kFailing;
  facts.delay = 1s;
  facts.request_timeout = facts.read_wait = 7s;
  facts.voters = peers.size() + 1;
  for (const PeerKind& peer : peers) {
    facts.peers.push_back(peer.health);
    facts.peers.back().id = raft::NodeId(facts.peers.size() + 1);
  }
  return facts;
}

template <class Check>
void for_each_situation(Check check) {
  for (const FaultRow& row : kFaultRows) {
    for (const PeerKind& a : kPeerKinds) {
      for (const PeerKind& b : kPeerKinds) {
        INFO(std::string(fault_name(row.fault)), " in condition ", static_cast<int>(row.condition),
             "; peers: ", std::string(a.name), ", ", std::string(b.name));
        check(row, a, b, policy_facts(row, {a, b}));
      }
    }
  }
}

bool outdoes(const PeerKind& peer, const FaultRow& row) {
  return peer.serves && peer.health.condition < row.condition &&
         (peer.is_prompt || !is_delay_fault(row.fault));
}

TEST_CASE("health policy: leadership goes only to voters that are clearly better off") {
  for_each_situation([](const FaultRow& row, const PeerKind& a, const PeerKind& b, auto facts) {
    const HealthDecision::Leadership verdict = decide_health(facts).leadership;
    CHECK(verdict.yields == row.yields);
    CHECK(verdict.wait == row.wait);
    CHECK(verdict.needs_quorum == row.needs_quorum);
    CHECK(verdict.longest_ack == (row.is_local ? 900ms : 250ms));
    CHECK(std::ranges::count(verdict.successors, raft::NodeId(2), &PeerHealth::id) ==
          (outdoes(a, row) ? 1 : 0));
    CHECK(std::ranges::count(verdict.successors, raft::NodeId(3), &PeerHealth::id) ==
          (outdoes(b, row) ? 1 : 0));
    for (const auto& [handovers, wait] : {std::pair(2, 4s), {3, 8s}, {50, 32s}}) {
      facts.handovers = handovers;
      const Duration expected = row.is_local ? row.wait : Duration(wait);
      CHECK(decide_health(facts).leadership.wait == expected);
    }
  });
}

TEST_CASE("health policy: clients are away only while a majority can do better") {
  for_each_situation([](const FaultRow& row, const PeerKind& a, const PeerKind& b, auto facts) {
    const bool failing = row.condition == Condition::kFailing;
    CHECK(decide_health(facts).condition == row.condition);
    CHECK(decide_health(facts).clients.turn_away ==
          (failing && outdoes(a, row) && outdoes(b, row)));
    facts.turns_away = true;
    CHECK(decide_health(facts).condition == Condition::kFailing);
    CHECK(decide_health(facts).clients.turn_away == (a.serves && b.serves));
    facts.caught_up = true;
    const HealthDecision::Clients verdict = decide_health(facts).clients;
    CHECK(verdict.turn_away == (failing && a.serves && b.serves));
    CHECK(verdict.wait == (failing ? 2s : 0s));
  });
}

TEST_CASE("health policy: a delay turns clients away only when their requests time out") {
  for (const FaultRow& row : kFaultRows) {
    for (const auto& [delay, read_wait, times_out] : {std::tuple(60s, 300ms, false),
                                                      {6s, 6000ms, false},
                                                      {7s, 500ms, true},
                                                      {0s, 7000ms, true}}) {
      HealthInputs facts = policy_facts(row, {kPeerKinds[0], kPeerKinds[0]});
      facts.present_delay = delay;
      facts.read_wait = read_wait;
      CHECK(decide_health(facts).clients.turn_away ==
            (row.condition == Condition::kFailing && (times_out || !is_delay_fault(row.fault))));
      facts.may_turn_away = false;
      CHECK_FALSE(decide_health(facts).clients.turn_away);
    }
  }
}

TEST_CASE("health policy: only a cluster without a quorum that has space gets an alarm") {
  for_each_situation([](const FaultRow&, const PeerKind& a, const PeerKind& b, auto facts) {
    const HealthDecision::Writes verdict = decide_health(facts).writes;
    const bool known = a.health.known && b.health.known;
    const bool others = a.has_space && b.has_space;
    CHECK(verdict.others_have_space == (known ? std::optional(others) : std::nullopt));
    CHECK(verdict.dispensable == (facts.disk_full && others));
    CHECK(verdict.majority_is_full ==
          (facts.disk_full && (a.health.disk_full || b.health.disk_full)));
    const bool quorum = others || (!facts.disk_full && (a.has_space || b.has_space));
    REQUIRE(verdict.alarms.has_value() == (quorum || known));
    std::vector<raft::NodeId> expected;
    if (facts.disk_full) expected.emplace_back(1);
    if (!a.has_space) expected.emplace_back(2);
    if (!b.has_space) expected.emplace_back(3);
    if (quorum) expected.clear();
    if (verdict.alarms) CHECK(*verdict.alarms == expected);
  });
}

TEST_CASE("health policy: neither a single voter nor a learner raises an alarm") {
  HealthInputs facts =
      policy_facts({Fault::kDiskFull, Condition::kFailing, true, {}, false, true}, {});
  CHECK(decide_health(facts).writes.alarms.value().empty());
  facts.voters = 2;
  facts.peers = {{.id = raft::NodeId(2), .known = true}, {.id = raft::NodeId(3), .known = true}};
  CHECK(decide_health(facts).writes.alarms.value() ==
        std::vector{raft::NodeId(2), raft::NodeId(3)});
}

TEST_CASE("health policy: a cooldown is cut short only for a failing peer that needs this member") {
  for_each_situation([](const FaultRow& row, const PeerKind& a, const PeerKind& b, auto facts) {
    const bool needed = a.health.known && b.health.known &&
                        std::max(a.health.condition, b.health.condition) == Condition::kFailing;
    const bool full = a.health.disk_full || b.health.disk_full;
    const Duration limit = full && is_delay_fault(row.fault) ? 1s : 3s;
    CHECK(longest_cooldown(facts, row.fault) == (needed ? limit : Duration::max()));
  });
}

}  // namespace
}  // namespace truss::server::testing
