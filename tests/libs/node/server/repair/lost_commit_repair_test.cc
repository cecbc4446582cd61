#include "lost_commit_tools.h"
#include "truss/bolt/bolt.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"

/// Database repairs on members that may hold committed writes which their cluster has lost.
namespace truss::server::testing::lost_commit_test {

TEST_CASE("lost commit: a holder with an unusable database does not take a peer's data") {
  int forgotten_terms = 0;
  int writes = 250;
  bool missing = true;
  SUBCASE("the peers have a later term") {}
  SUBCASE("the peers have a later term and a shorter log") { writes = 0; }
  SUBCASE("the peers have other entries of the same term") {
    forgotten_terms = 1;
    writes = 40;
  }
  SUBCASE("the peers have compacted those entries") {
    forgotten_terms = 1;
    missing = false;
  }
  Forked f(forgotten_terms, snapshot_often);
  put_keys(f.cluster, "new", writes);
  if (missing) {
    REQUIRE(f.cluster.disk(f.holder).remove(kDb));
  } else {
    f.restart_majority();
    f.corrupt_database();
  }
  f.check_repair_stops();
}

TEST_CASE("lost commit: a leader that agrees only before the fork does not refute its follower") {
  Forked f(1, snapshot_often);
  PeerCluster& cluster = f.cluster;
  put_keys(cluster, "new", 250);
  f.restart_majority();
  const std::string leader = cluster.leader();
  std::string deletion;
  PbWriter(deletion).put_bytes(1, "new");
  PbWriter(deletion).put_bytes(2, "nex");
  REQUIRE(*cluster[leader].ask(Op::kDeleteRange, deletion));
  cluster.settle();
  // Only the follower keeps the differing records, because it does not learn of the next commit.
  const raft::Index committed = cluster[leader]->maintenance().status().committed;
  cluster.wire.route = [committed](const auto&, const auto&, const raft::Message& m) {
    return m.commit > committed ? std::nullopt
                                : std::optional<Duration>(std::chrono::milliseconds(1));
  };
  f.compact();
  f.corrupt_database();
  REQUIRE_FALSE(cluster.start(f.holder));
  CHECK(cluster.error(f.holder).find(kReport) != std::string::npos);
}

TEST_CASE("lost commit: a leader with the member's records refutes a diverged follower") {
  PeerCluster cluster(3, snapshot_often);
  put_keys(cluster, "old", 20, std::string(400, 'v'));
  const std::string leader = cluster.leader();
  const std::string diverged = cluster.follower();
  std::string damaged;
  for (const std::string name : {"a", "b", "c"}) {
    if (name != leader && name != diverged) damaged = name;
  }
  const std::int64_t revision = cluster[leader]->store().current_revision();
  cluster.stop(diverged);
  {
    const auto db = bolt::DB::open(cluster.disk(diverged), kDb, {.page_checksums = true}).value();
    auto tx = db->begin_write().value();
    const SharedBytes record = schema::encode_key_value(
        {.key = "old19", .create_revision = revision, .mod_revision = revision, .version = 1});
    REQUIRE(
        tx.bucket("key").value()->put(schema::RevisionKey({revision, 0}).view(), record.view()));
    REQUIRE(tx.commit());
  }
  start_until_ready(cluster, diverged);
  cluster.stop(damaged);
  corrupt_first_old_key(cluster.disk(damaged));
  bool reaches_leader = true;
  SUBCASE("if it responds") {}
  SUBCASE("but not otherwise") { reaches_leader = false; }
  cluster.wire.connects = [&](const std::string&, const std::string& to, bool) {
    return reaches_leader || to != PeerCluster::url(leader);
  };
  CHECK(static_cast<bool>(cluster.start(damaged)) == reaches_leader);
  CHECK(exists(cluster.disk(damaged), cluster.config(damaged).dir().lost_commit()) !=
        reaches_leader);
  cluster.wire.connects = nullptr;
}

TEST_CASE("lost commit: a peer without a leader neither repairs nor stops a member") {
  Forked f(0, snapshot_often);
  put_keys(f.cluster, "new", 40);
  f.cluster.stop(f.reverted);
  f.cluster.settle();
  REQUIRE(f.cluster.disk(f.holder).remove(kDb));
  REQUIRE(f.cluster.start(f.holder));
  f.cluster.wire.isolate(PeerCluster::url(f.holder));
  f.cluster.settle();
  CHECK(has_logged(f.cluster, f.holder, "all from the WAL"));
  CHECK(f.cluster[f.holder].get("old19") == f.old_value);
  check_no_alarm(f.cluster, {f.holder, f.lagging});
}

TEST_CASE_FIXTURE(Forked, "lost commit: no repair touches the holder's files") {
  check_holder_stops();
  FileSystem& disk = cluster.disk(holder);
  SUBCASE("the database is missing") { REQUIRE(disk.remove(kDb)); }
  SUBCASE("the WAL is missing") { REQUIRE(remove_all(disk, "/data/member/wal")); }
  SUBCASE("the marker is empty") {
    REQUIRE(
        disk.open(cluster.config(holder).dir().lost_commit(), {.write = true, .truncate = true}));
  }
  check_start_is_refused();
}

}  // namespace truss::server::testing::lost_commit_test
