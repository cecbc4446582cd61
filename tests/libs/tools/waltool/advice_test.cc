#include "truss/waltool/advice.h"

#include <doctest/doctest.h>

#include "truss/waltool/evidence.h"

namespace truss::waltool::advice_test {

using raft::Index;
using raft::NodeId;

bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

cluster::Member numbered(std::uint64_t id) {
  const std::string name = "m" + std::to_string(id);
  cluster::Member member{.id = NodeId(id), .peer_urls = {"https://" + name + ":1"}, .name = name};
  member.client_urls = {"https://root:secret@" + name + ":2", "https://" + name + ":2"};
  return member;
}

/// Returns nullopt after the last combination.
std::optional<Situation> combination(int number) {
  const auto take = [&number](int values) {
    const int value = number % values;
    number /= values;
    return value;
  };
  Situation s{.dir = "/d", .wal_dir = "/w", .db = "/d/db", .file = "/f"};
  s.finding = static_cast<Finding>(1 + take(static_cast<int>(Finding::kBestSurvivor)));
  s.database = static_cast<Situation::Database>(take(4));
  s.replay = static_cast<Situation::Replay>(take(3));
  s.first_lost = Index(static_cast<std::uint64_t>(take(2)));
  s.applied = Index(static_cast<std::uint64_t>(take(2)));
  s.members.self = numbered(1);
  for (int peers = take(3); peers > 0; --peers)
    s.members.peers.push_back(numbered(s.members.peers.size() + 2));
  for (bool* flag : {&s.members.has_list, &s.has_wal, &s.members.removed, &s.recovers_from_peers,
                     &s.ran_truss, &s.may_be_newly_restored}) {
    *flag = take(2) == 1;
  }
  return number == 0 ? std::optional(s) : std::nullopt;
}

TEST_CASE("advice: no situation splits a cluster, renames a member, or ends without a word") {
  for (int number = 0; const auto s = combination(number); ++number) {
    const Advice advice = advise(*s);
    const std::string& next = advice.next;
    INFO(number, advice.text());
    REQUIRE((!next.empty() || !advice.notes.empty()));
    REQUIRE_FALSE(has(advice.text(), "secret"));
    if (s->finding >= Finding::kRepairable && s->finding <= Finding::kDamagedReplica &&
        s->finding != Finding::kMissingWal)
      REQUIRE(advice.action.ends_with("."));
    if (s->recovers_from_peers && s->ran_truss)
      REQUIRE(advice.action.starts_with("Start the member"));
    const bool bootstraps = has(next, "restore /") || has(next, "reset-members");
    if (bootstraps || has(next, "--discard-lost")) REQUIRE(s->members.is_single_member());
    if (bootstraps) REQUIRE((has(next, "m1=https://m1:1") && !has(next, "--keep-revisions")));
    if (has(advice.text(), "restore nothing"))
      REQUIRE_FALSE(has(advice.text(), "\nafter the restore"));
    if (has(next, "walctl") && s->finding != Finding::kWrongWalDir &&
        s->finding != Finding::kWalOnly)
      REQUIRE(has(next, "--wal-dir /w"));
    if (!has(next, "etcdctl")) continue;
    REQUIRE((s->finding == Finding::kLoss && !s->members.removed));
    REQUIRE(
        next.ends_with("https://m2:2,https://m3:2 etcdctl member add m1 --peer-urls https://m1:1"));
  }
}

TEST_CASE(
    "advice: reset-members suggests its flags to a single member, and notes them for others") {
  Situation s{.finding = Finding::kResetRequested, .dir = "/d"};
  s.members.self = numbered(1);
  s.members.has_list = true;
  CHECK(advise(s).next.starts_with("walctl reset-members --initial-cluster m1=https://m1:1 /d"));
  s.members.peers.push_back(numbered(2));
  const Advice advice = advise(s);
  CHECK(advice.next.empty());
  REQUIRE(advice.notes.size() == 1);
  CHECK(has(advice.notes.front(), "`walctl reset-members "));
}

TEST_CASE("advice: after a discard, only a start can raise the revision of a missing database") {
  Situation s{.finding = Finding::kDiscarded, .dir = "/d"};
  s.members.self = numbered(1);
  s.members.has_list = true;
  CHECK(advise(s).next.empty());
  CHECK(has(advise(s).text(), "--force-new-cluster --bump-revision"));
  s.applied = Index(5);
  CHECK(advise(s).next.starts_with("walctl reset-members "));
}

TEST_CASE("known members: each source alone reveals a peer that an unreadable entry has added") {
  Evidence e;
  e.identity = {NodeId(1), 9};
  e.segments.emplace_back();
  const auto add_change = [&e](std::uint64_t index, raft::ConfChangeType type, std::uint64_t id) {
    ConfChangeAt& at = e.conf_changes.emplace_back();
    at.index = Index(index);
    at.change.type = type;
    at.change.node_id = NodeId(id);
  };
  add_change(1, raft::ConfChangeType::kAddNode, 1);
  e.entries.put(Index(1), raft::Term(1));
  CHECK(known_members(e).is_single_member());
  e.entries.put(Index(9), raft::Term(2));
  e.faults.push_back({FaultKind::kZeroFill});
  CHECK_FALSE(known_members(e).is_single_member());
  CHECK(known_members(e).peers.empty());

  const raft::ConfState both = cluster::conf_state_of({numbered(1), numbered(2)});
  SUBCASE("vote") { e.state.vote = NodeId(2); }
  SUBCASE("published name") { e.published[NodeId(2)] = {Index(9), numbered(2)}; }
  SUBCASE("snapshot record") { e.mark_members[Index(5)] = both; }
  SUBCASE(".snap file") { e.snaps.push_back({"", {Index(5), raft::Term(2)}, true, "", both}); }
  SUBCASE("database") {
    e.db.emplace().membership.members = {numbered(1), numbered(2)};
    e.db->meta.consistent_index = 5;
    e.db->foreign = true;
  }
  add_change(10, raft::ConfChangeType::kRemoveNode, 2);
  CHECK(known_members(e).peers.size() == 1);
  e.state.commit = Index(10);
  CHECK(known_members(e).peers.empty());
}

}  // namespace truss::waltool::advice_test
