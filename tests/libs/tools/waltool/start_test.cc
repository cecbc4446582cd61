#include <doctest/doctest.h>

#include <algorithm>

#include "truss/waltool/backup_repair.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/member_start.h"

// Verdicts that depend on the WAL, the `.snap` files and the database together, for the states that
// tests/e2e/repair/test_corruption.py does not produce by corrupting directories that etcd wrote.

namespace truss::waltool::start_test {

namespace {

constexpr std::uint64_t kSelf = 7;

SnapFacts snap_at(std::uint64_t index) {
  SnapFacts out{.name = std::to_string(index) + ".snap",
                .mark = {raft::Index(index), raft::Term(2)}};
  out.readable = true;
  out.members = {{kSelf, false}};
  return out;
}

/// A member with entries `first` to 100, snapshots at 30, 60 and 90, and a database at entry 95.
Evidence member(std::uint64_t first = 1) {
  Evidence out;
  SegmentFacts segment;
  segment.records = 100;
  segment.name.first_index = raft::Index(first == 1 ? 0 : first);
  out.segments.push_back(segment);
  out.identity = wal::Identity{raft::NodeId(kSelf), 77};
  for (std::uint64_t i = first; i <= 100; ++i) out.entries.put(raft::Index(i), raft::Term(2));
  out.state = out.last_state = {raft::Term(2), raft::NodeId(kSelf), raft::Index(100)};
  out.marks = {{},
               {raft::Index(30), raft::Term(2)},
               {raft::Index(60), raft::Term(2)},
               {raft::Index(90), raft::Term(2)}};
  out.snaps = {snap_at(90), snap_at(60), snap_at(30)};
  out.has_snap_dir = true;
  out.database = {DatabaseCondition::kReadable};
  out.db.emplace();
  out.db->meta.consistent_index = 95;
  out.db->membership.members = {{.id = raft::NodeId(kSelf)}};
  return out;
}

void without_db(Evidence& e) {
  e.database = {};
  e.db.reset();
}

/// Marks the last transaction as corrupt. The previous one is intact and at entry `applied`.
void torn_db(Evidence& e, std::uint64_t applied) {
  e.database = {DatabaseCondition::kCorrupt, "page 7 is zero"};
  e.examination.previous = e.db;
  e.examination.previous->meta.consistent_index = applied;
}

bool says(const Judgement& judgement, const std::string& what) {
  return std::ranges::any_of(
      judgement.why, [&](const std::string& line) { return line.find(what) != std::string::npos; });
}

}  // namespace

TEST_CASE("start: losing the database loses the keys that came from a restored snapshot") {
  Evidence e = member();
  e.conf_changes = {{raft::Index(1), {}}};
  e.marks = {{}, snap_at(1).mark};
  e.snaps = {snap_at(1)};
  CHECK(judge(e).verdict == Verdict::kClean);
  without_db(e);
  CHECK(judge(e).verdict == Verdict::kLost);
  CHECK(says(judge(e), "restored from a snapshot"));
}

TEST_CASE("start: a received database is used only if startup would switch to it") {
  Evidence e = member();
  e.db->meta.consistent_index = 40;
  e.received_dbs = {raft::Index(90)};
  CHECK(start_of(e, Bootstrap::kSnapFiles).received_db);
  CHECK(judge(e).verdict == Verdict::kClean);
  e.received_dbs = {raft::Index(99)};  // the transfer was interrupted before its snapshot was saved
  CHECK(judge(e).verdict == Verdict::kSafeTrim);
  e.received_dbs = {raft::Index(90)};
  without_db(e);
  CHECK(judge(e).repair.kind == RepairKind::kAdopt);  // etcd itself would remove it
}

TEST_CASE("start: 3.7 cannot read v2 requests after the snapshot that it starts from") {
  Evidence e = member();
  e.last_v2_request = raft::Index(4);
  CHECK(judge(e).before_3_7.empty());
  e.last_v2_request = raft::Index(95);
  CHECK(judge(e).verdict == Verdict::kClean);
  CHECK(judge(e).before_3_7.find("entry 95") != std::string::npos);
  CHECK(judge(e).before_3_7.starts_with("etcd 3.7.0 to 3.7.3 cannot"));
  e.last_v2_of_key = raft::Index(95);
  CHECK(judge(e).before_3_7.starts_with("etcd 3.7 cannot"));
  e.last_v2_of_key = raft::Index();
  // Without a database, the WAL is replayed from its first entry.
  e.last_v2_request = raft::Index(4);
  without_db(e);
  e.snaps.clear();
  CHECK(judge(e).repair.base.index == raft::Index(0));
  CHECK(judge(e).before_3_7.find("entry 4") != std::string::npos);
}

TEST_CASE("start: a corrupt last database transaction is rolled back") {
  Evidence e = member(40);  // its log no longer has the first entries
  torn_db(e, 93);
  const Judgement judgement = judge(e);
  CHECK(judgement.verdict == Verdict::kSafeTrim);
  CHECK(judgement.repair.kind == RepairKind::kGoBack);
  CHECK(says(judgement, "includes entries up to 93"));
  torn_db(e, 20);  // the WAL does not go back to entry 20
  CHECK(judge(e).repair.kind != RepairKind::kGoBack);
}

TEST_CASE("start: a .snap or database with another term or other members is a mismatch") {
  Evidence e = member();
  SUBCASE("the term of a .snap") { e.snaps[0].mark.term = raft::Term(3); }
  SUBCASE("the term of the db") {
    e.db->membership.cluster_version = "3.6.0";
    e.db->meta.term = 3;
  }
  SUBCASE("the members of the db") { e.db->membership.members = {{.id = raft::NodeId(kSelf + 1)}}; }
  CHECK(judge(e).verdict == Verdict::kUnknown);
  CHECK(judge(e).repair.kind == RepairKind::kRefused);
  CHECK(says(judge(e), "does not belong to this WAL"));
}

TEST_CASE("start: a 3.4 health check after the snapshot also prevents 3.6 from starting") {
  Evidence e = member();
  e.last_v2_request = raft::Index(99);
  CHECK(starts_by_release(e).at(2).does == "starts");
  e.last_v2_of_client = raft::Index(99);
  CHECK(starts_by_release(e).at(1).does == "starts");
  CHECK(starts_by_release(e).at(2).does.starts_with("doesn't start yet: entry 99"));
  CHECK(starts_by_release(e).at(3).does.starts_with("starts; 3.7.0 to 3.7.3 exit"));
  CHECK(starts_by_release(e).at(4).does.starts_with("doesn't start yet: entry 99"));
  e.last_v2_of_key = raft::Index(99);
  CHECK(starts_by_release(e).at(3).does.starts_with("doesn't start yet: entry 99"));
}

TEST_CASE("start: a directory of 3.7 needs no .snap file") {
  Evidence e = member(61);
  e.db->meta.storage_version = "3.7.0";
  e.db->meta.conf_state.emplace();
  SUBCASE("there is none") { e.snaps.clear(); }
  SUBCASE("there is only an older one") { e.snaps = {snap_at(30)}; }
  SUBCASE("the newest has no v2 data") { e.snaps.front().bare = true; }
  CHECK(judge(e).verdict == Verdict::kClean);
  CHECK(starts_by_release(e).back().does == "starts");
  Evidence older = e;
  older.db->meta.storage_version = "3.6.0";
  CHECK(judge(older).verdict != Verdict::kClean);
  e.db->meta.consistent_index = 50;
  CHECK(judge(e).verdict == Verdict::kLost);
}

TEST_CASE("start: a database that was received from 3.8 needs no .snap file") {
  Evidence e = member(61);  // A member keeps the WAL segment in which its snapshot ends.
  e.snaps.clear();
  e.db->meta.consistent_index = 0;
  e.received_dbs = {raft::Index(90)};
  CHECK(judge(e).verdict == Verdict::kClean);
  e.received_dbs.clear();
  CHECK(judge(e).verdict == Verdict::kLost);
}

TEST_CASE("start: a new WAL keeps the term and the vote, and commits what the database has") {
  Evidence e = member(61);
  e.snaps.clear();
  e.state.commit = e.last_state.commit = raft::Index(92);
  const RepairPlan plan = judge(e).repair;
  REQUIRE(plan.kind == RepairKind::kRebuild);
  CHECK(plan.base == raft::SnapshotMark{raft::Index(95), raft::Term(2)});
  CHECK(plan.state == raft::HardState{raft::Term(2), raft::NodeId(kSelf), raft::Index(95)});
}

TEST_CASE("start: a new WAL never begins in a lower term than an earlier entry has") {
  Evidence e = member(61);
  e.entries.put(raft::Index(94), raft::Term(2));
  e.faults.push_back({FaultKind::kZeroFill});
  e.state.commit = e.last_state.commit = raft::Index(94);
  e.db->meta.conf_state.emplace();
  e.db->meta.term = 2;
  CHECK(judge(e).repair.kind == RepairKind::kRebuild);
  e.db->meta.term = 1;
  CHECK(judge(e).repair.kind == RepairKind::kRefused);
}

TEST_CASE("start: the oldest usable backup is the one after which the WAL has every entry") {
  Evidence e = member(61);
  without_db(e);
  const auto oldest = [&e] { return oldest_usable_backup(e, judge(e)); };
  CHECK(oldest() == raft::Index(60));
  SUBCASE("an entry is corrupt") {
    e.entries.doubt({raft::Index(70), raft::Index(71)});
    CHECK(oldest() == raft::Index(71));
  }
  SUBCASE("--force-new-cluster may have discarded entries") {
    e.conf_changes = {
        {raft::Index(80), {0, raft::ConfChangeType::kRemoveNode, raft::NodeId(8), {}}}};
    CHECK(oldest() == raft::Index(80));
  }
  SUBCASE("the end of the WAL is lost") {
    e.synced_through = raft::Index(101);
    CHECK_FALSE(oldest());
  }
}

}  // namespace truss::waltool::start_test
