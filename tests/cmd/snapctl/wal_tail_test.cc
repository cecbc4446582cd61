#include "truss/waltool/wal_tail.h"

#include <doctest/doctest.h>

#include "truss/cluster/member_json.h"

namespace truss::waltool {
namespace {

using raft::ConfChangeType;
using raft::Index;
using raft::NodeId;
using raft::Term;

cluster::Member tail_member(std::uint64_t id, std::uint64_t port, bool is_learner = false) {
  return {.id = NodeId(id),
          .peer_urls = {"http://127.0.0.1:" + std::to_string(port)},
          .is_learner = is_learner};
}

/// The files of member 1. Its database has applied entry 10, and its WAL has the entries up to 20
/// and the commit index 15.
Evidence killed_member(std::uint64_t voters, std::uint64_t learners = 0) {
  Evidence e;
  e.identity = wal::Identity{NodeId(1), 7};
  for (std::uint64_t index = 1; index <= 20; ++index) e.entries.put(Index(index), Term(2));
  e.state = e.last_state = {Term(2), NodeId(1), Index(15)};
  e.db.emplace().meta.consistent_index = 10;
  for (std::uint64_t id = 1; id <= voters + learners; ++id)
    e.db->membership.members.push_back(tail_member(id, id, id > voters));
  return e;
}

Evidence with_change(Evidence e, std::uint64_t index, ConfChangeType type, std::uint64_t port = 2) {
  const std::string context = cluster::member_json(tail_member(2, port));
  e.conf_changes.push_back({Index(index), {1, type, NodeId(2), SharedBytes::copy(context)}});
  return e;
}

TEST_CASE("tail: every entry is applied, and only a member with other voters has undecided ones") {
  for (const std::uint64_t learners : {0U, 1U}) {
    const TailPlan alone = plan_tail(killed_member(1, learners));
    CHECK(alone.entries() == 10);
    CHECK(alone.undecided == 0);
    CHECK(alone.problem.empty());
  }
  for (const std::uint64_t voters : {2U, 3U}) {
    const TailPlan plan = plan_tail(killed_member(voters));
    CHECK(plan.last == Index(20));
    CHECK(plan.undecided == 5);
    CHECK(plan.problem.empty());
  }
  Evidence learner = killed_member(1, 1);
  learner.identity->node_id = NodeId(2);
  CHECK(plan_tail(learner).undecided == 5);
}

TEST_CASE("tail: only the committed and accepted membership changes decide who votes") {
  using enum ConfChangeType;
  const auto last = [](const Evidence& e) { return 20 - plan_tail(e).undecided; };
  CHECK(last(with_change(killed_member(1), 15, kAddNode)) == 15);
  CHECK(last(with_change(killed_member(1), 16, kAddNode)) == 20);
  CHECK(last(with_change(killed_member(1), 15, kAddLearnerNode)) == 20);
  CHECK(last(with_change(killed_member(1, 1), 15, kAddNode)) == 15);  // a promotion
  CHECK(last(with_change(killed_member(1, 1), 16, kAddNode)) == 20);
  CHECK(last(with_change(killed_member(2), 15, kRemoveNode)) == 20);
  CHECK(last(with_change(killed_member(2), 16, kRemoveNode)) == 15);
  CHECK(last(with_change(killed_member(1), 15, kAddNode, 1)) == 20);  // the peer URL is in use
}

TEST_CASE("tail: the replay stops before a corrupt entry, and says so") {
  Evidence e = killed_member(1);
  e.entries.doubt({Index(5), Index(5)});
  CHECK(plan_tail(e).last == Index(20));
  e.entries.doubt({Index(13), Index(13)});
  CHECK(plan_tail(e).last == Index(12));
  CHECK(plan_tail(e).problem == "the WAL entries after 12 are corrupt or missing");
}

TEST_CASE("tail: entries that may have been replaced are not taken for committed") {
  Evidence overtaken = killed_member(3);
  overtaken.marks.push_back({Index(15), Term(3)});
  CHECK(plan_tail(overtaken).entries() == 0);
  CHECK_FALSE(plan_tail(overtaken).problem.empty());

  Evidence cut_short = killed_member(3);
  cut_short.faults.emplace_back().kind = FaultKind::kCutShort;
  cut_short.state = {Term(3), NodeId(2), Index(20)};  // from the sync record
  cut_short.segments.emplace_back().records = 20;
  CHECK(plan_tail(cut_short).undecided == 5);
}

TEST_CASE("tail: undecided entries that a snapshot from the leader has replaced are not applied") {
  Evidence e = killed_member(3);
  e.db->meta.consistent_index = 15;
  CHECK(plan_tail(e).undecided == 5);
  e.marks.push_back({Index(15), Term(3)});
  e.state = e.last_state = {Term(3), NodeId(2), Index(15)};
  CHECK(plan_tail(e).entries() == 0);
  CHECK(plan_tail(e).problem.empty());
}

TEST_CASE("tail: a torn last write is no problem, but a corrupt last record is") {
  Evidence e = killed_member(3);
  e.segments.emplace_back().records = 20;
  e.faults.push_back({.kind = FaultKind::kTornTail, .begin = 4096, .end = 4200});
  CHECK(plan_tail(e).last == Index(20));
  CHECK(plan_tail(e).problem.empty());
  e.faults.back().kind = FaultKind::kBitFlip;
  CHECK(plan_tail(e).problem == "the WAL has a corrupt record");
}

TEST_CASE("tail: a database from another cluster gets no entry") {
  Evidence e = killed_member(1);
  e.db->membership.members = {tail_member(9, 9)};
  CHECK(plan_tail(e).entries() == 0);
  CHECK_FALSE(plan_tail(e).problem.empty());
}

}  // namespace
}  // namespace truss::waltool
