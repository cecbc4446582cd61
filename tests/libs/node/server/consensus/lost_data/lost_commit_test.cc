#include "truss/recovery/lost_commit.h"

#include "disk_tools.h"
#include "lost_commit_tools.h"
#include "truss/apply/db_summary.h"
#include "truss/datadir/data_dir.h"
#include "truss/recovery/quarantine.h"
#include "truss/wal/sync_record.h"

/// Members that hold committed writes which their cluster has lost.
namespace truss::server::testing::lost_commit_test {

TEST_CASE_FIXTURE(Forked, "lost commit: the holder stops, whatever the leader's log is like") {
  SUBCASE("shorter") {}
  SUBCASE("longer") { put_keys(cluster, "new", 40); }
  SUBCASE("longer, under a later leader") {
    put_keys(cluster, "new", 40);
    restart_majority();
  }
  SUBCASE("compacted") { put_keys(cluster, "new", 250); }
  SUBCASE("compacted, after two restarts") {
    put_keys(cluster, "new", 250);
    restart_majority();
    restart_majority();
  }
  SUBCASE("known only from heartbeats") { drop_appends_to_holder(); }
  SUBCASE("shorter, and known only from appends") { block_requests(); }
  SUBCASE("longer, and known only from appends") {
    put_keys(cluster, "new", 40);
    restart_majority();
    block_requests();
  }
  SUBCASE("compacted, and the leader responds only when it sends its snapshot") {
    put_keys(cluster, "new", 250);
    restart_majority();
    const MonoTime from = cluster.world.clock().now() + seconds(15);
    cluster.wire.connects = [this, from](const std::string& url, const std::string&, bool bulk) {
      return cluster.world.clock().now() >= from || (!bulk && url != PeerCluster::url(holder));
    };
  }
  SUBCASE("compacted, and known only from the snapshot") {
    put_keys(cluster, "new", 250);
    restart_majority();
    block_requests();
  }
  SUBCASE("compacted, and the response arrives after the snapshot") {
    put_keys(cluster, "new", 250);
    restart_majority();
    cluster.wire.query_delay = [](const auto&, const auto&) {
      return std::chrono::milliseconds(900);
    };
    check_holder_stops();
    CHECK(cluster.wire.counts().snapshots_delivered > 0);
    return;
  }
  check_holder_stops();
}

TEST_CASE("lost commit: the holder stops although the leader has the same term") {
  Forked f(1);
  SUBCASE("and a shorter log") {}
  SUBCASE("and other entries with the same indexes") {
    put_keys(f.cluster, "new", 40);
    f.block_requests();
  }
  SUBCASE("and a compacted log") {
    put_keys(f.cluster, "new", 250);
    f.restart_majority();
  }
  SUBCASE("and a compacted log and history") {
    put_keys(f.cluster, "new", 250);
    std::string body;
    PbWriter(body).put_varint(1, 240);
    REQUIRE(*f.cluster[f.lagging].ask(Op::kCompaction, body));
    f.restart_majority();
  }
  SUBCASE("and has overwritten and compacted its own writes at the holder's revisions") {
    for (int i = 0; i < 250; ++i) REQUIRE(*f.cluster[f.lagging].put("new0", "v"));
    f.compact();
    f.restart_majority();
  }
  SUBCASE("and a shorter log, long after a repair of the holder") {
    Quarantine(f.cluster.disk(f.holder), f.cluster.world.clock(), f.cluster.config(f.holder))
        .record_rollback();
    for (const std::string& name : {f.lagging, f.reverted}) f.cluster[name].pause(true);
    f.cluster.world.run_for(std::chrono::hours(1) + seconds(1));
    for (const std::string& name : {f.lagging, f.reverted}) f.cluster[name].pause(false);
    f.drop_appends_to_holder();
  }
  SUBCASE("and a successor") {
    put_keys(f.cluster, "new", 40);
    f.restart_majority();
  }
  f.check_holder_stops();
}

TEST_CASE("lost commit: the holder stops instead of deposing a leader of an earlier term") {
  Forked f(2);
  SUBCASE("with a shorter log") {}
  SUBCASE("with a compacted log") { put_keys(f.cluster, "new", 250); }
  f.check_holder_stops();
}

TEST_CASE_FIXTURE(Forked, "lost commit: a once-restored holder stops under an unknown leader") {
  for (const std::string& name : {holder, lagging, reverted}) {
    REQUIRE(datadir::make_mark(cluster.disk(name), cluster.config(name).dir().authoritative()));
    cluster.config(name).strict_reconfig_check = false;  // The holder is down.
  }
  restart_majority();
  cluster.settle();
  REQUIRE(cluster.add(lagging, "d", true));
  cluster.settle();
  const auto list_holder = [this](Config& config) {
    config.initial_cluster[holder] = {PeerCluster::url(holder)};
  };
  REQUIRE_MESSAGE(cluster.join("d", list_holder), cluster.error("d"));
  REQUIRE(cluster["d"].run_until_ready());
  cluster.settle();
  REQUIRE(cluster.promote(lagging, cluster.id("d")));
  cluster.settle();
  cluster[cluster.leader()]->cluster().move_leader(cluster.id("d"), [](const Result<>&) {});
  cluster.settle();
  REQUIRE(cluster.leader() == "d");
  check_holder_stops();
}

TEST_CASE_FIXTURE(Forked,
                  "lost commit: the holder turns clients away as soon as it has the proof") {
  block_requests();
  REQUIRE(cluster.start(holder));
  REQUIRE(cluster.run_until([&] {
    return has_exited(cluster, holder) ||
           cluster[holder]->serving_state() == ServingState::kNotServing;
  }));
  REQUIRE_FALSE(has_logged(cluster, holder, kReport));  // It still waits for the leader's response.
  CHECK_FALSE(is_merely_late(cluster[holder]->maintenance().status().serving));
}

TEST_CASE("lost commit: a snapshot is dropped if its sender no longer leads") {
  PeerCluster cluster(3, snapshot_often);
  const std::string leader = cluster.leader();
  const std::string late = cluster.follower();
  put_keys(cluster, "first", 1);
  cluster.stop(late);
  cluster.settle();
  put_keys(cluster, "k", 30);
  cluster.stop(leader);
  start_until_ready(cluster, leader);
  const std::string sender = cluster.leader();
  cluster.wire.query_delay = [](const auto&, const auto&) {
    return std::chrono::milliseconds(900);
  };
  REQUIRE(cluster.start(late));
  REQUIRE(cluster.run_until([&] { return cluster.wire.counts().snapshots_delivered > 0; }));
  cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
  cluster.kill(sender);
  REQUIRE(cluster.start(sender));
  cluster.settle();
  // A snapshot that was merely held would be released once its sender stops responding.
  cluster.kill(sender);
  cluster.world.run_for(seconds(15));
  CHECK_FALSE(has_logged(cluster, late, "applying snapshot"));
  REQUIRE(cluster.start(sender));
  cluster.wire.route = nullptr;
  REQUIRE(cluster[late].run_until_ready());
  CHECK(cluster[late].get("k29") == "v");
  check_no_alarm(cluster, {"a", "b", "c"});
}

TEST_CASE("lost commit: a leader of the former cluster that cannot respond raises no alarm") {
  PeerCluster cluster(3, [](Config& config) { config.snapshot_count = 20; });
  put_keys(cluster, "k", 1);
  raft::Message append;
  append.type = kApp;
  append.from = cluster.id("c");
  append.to = cluster.id("a");
  SUBCASE("after a restore") {
    cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
    restore(cluster, {"a", "b"});
    cluster.kill("c");
    cluster.wire.route = nullptr;
    for (const std::string name : {"a", "b"}) REQUIRE(cluster.start(name));
    put_keys(cluster, "restored", 1);
  }
  SUBCASE("while a forced member replays the removal of its peers") {
    put_keys(cluster, "k", 25);  // The member lists its peers from its snapshot on.
    for (const std::string name : {"a", "b", "c"}) cluster.kill(name);
    cluster.config("a").force_new_cluster = true;
    REQUIRE(cluster.start("a"));
    cluster["a"].apply_thread().hang(true);
  }
  cluster.wire.fake(PeerCluster::url("c"), {});  // It rejects the check, as etcd does.
  append.index = append.commit = cluster["a"]->maintenance().status().committed;
  append.term = append.log_term = raft::Term{50};
  cluster.wire.carry(PeerCluster::url("a"), PeerCluster::url("a"), append);
  cluster.settle();
  CHECK(cluster["a"]->term() < append.term);
  CHECK(has_logged(cluster, "a", "ignoring a leader") != cluster.config("a").force_new_cluster);
  check_no_alarm(cluster, {"a"});
  CHECK(describe(cluster["a"]->maintenance().status().serving).find("lacks") == std::string::npos);
}

TEST_CASE_FIXTURE(Forked,
                  "lost commit: the report outlasts restarts, until the holder is removed") {
  check_holder_stops();
  restart_majority();
  check_start_is_refused();
  // Without its marker, the holder runs for a moment, which does not end the report either.
  REQUIRE(clear_lost_commit(cluster.disk(holder), cluster.config(holder).dir()));
  REQUIRE(cluster.start(holder));
  cluster.settle();
  CHECK(holders(cluster, lagging) == 1);
  CHECK_FALSE(has_logged(cluster, lagging, "now has the cluster's data"));
  REQUIRE(cluster.remove(lagging, holder_id));
  cluster.settle();
  CHECK(holders(cluster, lagging) == 0);
}

TEST_CASE_FIXTURE(Forked, "lost commit: --force-new-cluster chooses the holder's data") {
  put_keys(cluster, "new", 250);
  check_holder_stops();
  for (const bool force : {true, false}) {
    cluster.config(holder).force_new_cluster = force;
    start_until_ready(cluster, holder);
    cluster.settle();
    CHECK(cluster[holder].get("old19") == old_value);
    CHECK_FALSE(cluster[holder].get("new0"));
    check_no_alarm(cluster, {holder});
    cluster.stop(holder);
  }
}

TEST_CASE_FIXTURE(Forked, "lost commit: a leader reports an acknowledgment beyond its log") {
  const std::string leader = cluster.leader();
  raft::Message ack;
  ack.type = kAppResp;
  ack.from = holder_id;
  ack.to = cluster.id(leader);
  ack.index = raft::Index{1000};
  for (const bool current : {false, true}) {
    ack.term = cluster[leader]->term() - (current ? 0 : 1);
    cluster.wire.carry(PeerCluster::url(leader), PeerCluster::url(leader), ack);
    cluster.settle();
    CHECK(holders(cluster, leader) == (current ? 1 : 0));
    CHECK(has_logged(cluster, leader, kReport) == current);
  }
}

TEST_CASE("lost commit: delayed and repeated messages raise no alarm") {
  PeerCluster cluster;
  std::vector<raft::Message> sent;
  cluster.wire.tap = [&](const raft::Message& m) {
    if (m.type == kApp || m.type == kAppResp || m.type == kHeartbeat) sent.push_back(m);
  };
  const std::vector<std::string> names = {"a", "b", "c"};
  for (int round = 0; round < 3; ++round) {
    put_keys(cluster, "k", 5);
    // The deposed leader keeps an entry that its successor replaces.
    const std::string deposed = cluster.leader();
    cluster.wire.isolate(PeerCluster::url(deposed));
    CHECK_FALSE(*cluster[deposed].put("replaced", "v"));
    cluster.wire.heal();
    put_keys(cluster, "k", 5);
    for (const raft::Message& m : std::vector(sent)) {
      for (const std::string& to : names) {
        if (cluster.id(to) == m.to)
          cluster.wire.carry(PeerCluster::url(to), PeerCluster::url(to), m);
      }
    }
    cluster.settle();
    check_no_alarm(cluster, names);
  }
}

TEST_CASE("the sync record is on disk when the database has been committed") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  put_keys(cluster, "first", 1);
  put_keys(cluster, "last", 3);
  const raft::Index applied = cluster["a"]->maintenance().status().applied;
  cluster.power_off("a");
  REQUIRE(read_db_summary(cluster.disk("a"), kDb)->meta.consistent_index == applied.value());
  const auto record = wal::read_sync_record(cluster.disk("a"), "/data/member/wal");
  REQUIRE(record);
  CHECK(record->log.last_index == applied);
}

}  // namespace truss::server::testing::lost_commit_test
