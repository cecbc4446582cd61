#include "lost_data_tools.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "truss/wal/wal.h"

/// Members that start on a wiped or outdated data directory.
namespace truss::server::testing {
namespace {

/// a and b have acknowledged a write that c lacks. Then all stop, and b starts on an empty disk.
void wipe_a_witness(PeerCluster& cluster) {
  for (const char* name : {"a", "b", "c"}) REQUIRE(cluster[name].run_until_ready());
  REQUIRE(*cluster["c"].put("all", "published"));
  cluster.stop("c");
  REQUIRE(!cluster.leader().empty());
  REQUIRE(*cluster["a"].put("acknowledged", "yes"));
  cluster.kill("a");
  cluster.kill("b");
  cluster.wipe("b");
  REQUIRE(cluster.start("b"));
}

void check_write_survives(PeerCluster& cluster) {
  CHECK(!cluster["c"]->maintenance().status().is_leader);
  cluster.kill("b");
  REQUIRE(cluster.start("a"));
  CHECK(cluster.run_until([&] { return cluster["c"].get("acknowledged") == "yes"; }));
}

/// A cluster in which a backup of the follower `victim` has been taken.
struct BackedUp {
  explicit BackedUp(std::size_t size = 3) : cluster(size) {
    for (std::size_t i = 0; i < size; ++i) {
      REQUIRE(cluster[std::string(1, static_cast<char>('a' + i))].run_until_ready());
    }
    victim = cluster.follower();
    cluster.stop(victim);
    backup.emplace(cluster, victim);
    REQUIRE(cluster.start(victim));
    REQUIRE(cluster[victim].run_until_ready());
    leader = cluster.leader();
    for (const std::string name : {"a", "b", "c"}) {
      if (name != victim && name != leader) third = name;
    }
    REQUIRE(leader != victim);
  }

  /// The victim acknowledges a write, and restarts from the backup before the leader notices.
  void lose(const std::string& key) {
    REQUIRE(*cluster[victim].put(key, "yes"));
    cluster.kill(victim);
    backup->put_back();
    REQUIRE(cluster.start(victim));
    REQUIRE(cluster.run_until([&] { return marker(cluster, victim).has_value(); }));
  }

  void check_catches_up(const std::string& key) {
    CHECK(cluster.run_until([&] { return !marker(cluster, victim); }));
    CHECK(cluster[victim].get(key) == "yes");
    CHECK(cluster[victim].run_until_ready());
  }

  PeerCluster cluster;
  std::string victim;
  std::string leader;
  std::string third;
  std::optional<Backup> backup;
};

}  // namespace

TEST_CASE("a wiped initial member that could not ask its peers at startup exits before it votes") {
  PeerCluster cluster;
  wipe_a_witness(cluster);
  REQUIRE(cluster.start("c"));
  CHECK(cluster.run_until([&] { return !cluster["b"].member().alive(); }));
  check_write_survives(cluster);
  CHECK(!cluster.start("b"));
  CHECK(cluster.error("b").find("--rejoin") != std::string::npos);
}

TEST_CASE("a wiped initial member that has been restarted still exits before it votes or follows") {
  PeerCluster cluster;
  wipe_a_witness(cluster);
  cluster.stop("b");
  REQUIRE(cluster.start("b"));
  REQUIRE(cluster.start("c"));
  SUBCASE("a candidate speaks first") {}
  SUBCASE("a leader speaks first") {
    cluster.wire.isolate(PeerCluster::url("b"));
    REQUIRE(cluster.start("a"));
    REQUIRE(*cluster["a"].put("later", "yes"));
    cluster.wire.heal();
  }
  CHECK(cluster.run_until([&] { return has_exited(cluster, "b"); }));
  CHECK(marker(cluster, "b").has_value());
}

TEST_CASE("a wiped initial member does not vote after a repair of its bootstrap entries") {
  PeerCluster cluster;
  wipe_a_witness(cluster);
  bool recognizable = true;
  SUBCASE("that its database has applied") { cluster.settle(); }
  SUBCASE("before its first database commit") {}
  SUBCASE("that its flags no longer describe") {
    cluster.settle();
    cluster.config("b").initial_cluster_token = "another";
    recognizable = false;
  }
  for (int repairs = 0; repairs < 2; ++repairs) {
    cluster.kill("b");
    FileSystem& disk = cluster.disk("b");
    const std::string dir = "/data/member/wal";
    const std::string path = join_path(dir, wal::list_segments(disk, dir)->back().file_name());
    REQUIRE(disk.open(path, {.write = true}).value()->pwrite(std::string(4096, '\0'), 0));
    REQUIRE_MESSAGE(cluster.start("b"), cluster.error("b"));
    REQUIRE(has_logged(cluster, "b", "repaired a corrupt WAL"));
  }
  REQUIRE(cluster.start("c"));
  cluster.world.run_for(std::chrono::seconds(20));
  CHECK(has_exited(cluster, "b") == recognizable);
  check_write_survives(cluster);
}

TEST_CASE("a wiped member whose term has risen abstains across restarts, and then catches up") {
  PeerCluster cluster(3, [](Config& config) { config.pre_vote = false; });
  wipe_a_witness(cluster);
  cluster.stop("b");
  truss::testing::SimProcess process;
  auto log =
      wal::open_and_read(cluster.disk("b"), process, "/data/member/wal", {}, {.sync_record = false})
          .value();
  log.wal->save({raft::Term{3}, raft::kNoNode, log.contents.hard_state.commit}, {});
  log.wal->close();
  REQUIRE(cluster.start("c"));
  for (int start = 0; start < 2; ++start) {
    REQUIRE(cluster.start("b"));
    cluster.world.run_for(std::chrono::seconds(20));
    CHECK(marker(cluster, "b").has_value());
    CHECK(cluster["c"]->maintenance().status().leader == raft::kNoNode);
    cluster.power_off("b");
  }
  REQUIRE(cluster.start("a"));
  REQUIRE(cluster.start("b"));
  CHECK(cluster.run_until([&] { return !marker(cluster, "b"); }));
  CHECK(cluster["b"].get("acknowledged") == "yes");
}

TEST_CASE("a wiped initial member that reaches no peer does not vote for itself again") {
  PeerCluster cluster(3, [](Config& config) { config.pre_vote = false; });
  wipe_a_witness(cluster);
  cluster.world.run_for(std::chrono::seconds(30));
  CHECK(cluster["b"]->term() == raft::Term{1});
}

TEST_CASE_FIXTURE(BackedUp, "an outdated member does not follow a deposed leader") {
  cluster[leader].pause(true);
  cluster.wire.isolate(PeerCluster::url(leader));
  cluster.settle();
  REQUIRE(*cluster[victim].put("acknowledged", "yes"));
  cluster.kill(third);
  cluster.kill(victim);
  backup->put_back();
  REQUIRE(save_lost_data(cluster.disk(victim), cluster.config(victim), {LostData::Kind::kBehind}));
  REQUIRE(cluster.start(victim));
  cluster.wire.heal();
  cluster[leader].pause(false);
  const auto stale = cluster[leader].put("stale", "yes");
  CHECK_FALSE((stale && *stale));
  REQUIRE(cluster.start(third));
  check_catches_up("acknowledged");
}

TEST_CASE_FIXTURE(BackedUp, "a member on an outdated directory catches up, twice") {
  lose("first");
  check_catches_up("first");
  REQUIRE(cluster.leader() != victim);
  lose("second");
  check_catches_up("second");
  CHECK(cluster.run_until([&] { return cluster.same_hash(); }));
}

TEST_CASE_FIXTURE(BackedUp, "an outdated member can replace the leader as soon as it is ready") {
  lose("acknowledged");
  REQUIRE(cluster[victim].run_until_ready());
  CHECK_FALSE(marker(cluster, victim));
  cluster.kill(cluster.leader() == third ? third : leader);
  CHECK(cluster.run_until([&] { return cluster[victim].read_index(); }));
}

TEST_CASE_FIXTURE(BackedUp, "an outdated member neither votes nor serves after a power failure") {
  cluster.stop(third);
  lose("acknowledged");
  cluster.kill(leader);
  cluster.power_off(victim);
  REQUIRE(cluster.start(victim));
  REQUIRE(cluster.start(third));
  cluster.world.run_for(std::chrono::seconds(30));
  CHECK(cluster[third]->maintenance().status().leader == raft::kNoNode);
  CHECK(!has_logged(cluster, victim, "published local member"));
  SUBCASE("until the member with the write returns") {
    REQUIRE(cluster.start(leader));
    check_catches_up("acknowledged");
    cluster.kill(leader);
    CHECK(cluster.run_until([&] { return cluster[third].read_index(); }));
  }
  SUBCASE("until the operator forces a new cluster") {
    cluster.kill(third);
    cluster.stop(victim);
    cluster.config(victim).force_new_cluster = true;
    REQUIRE(cluster.start(victim));
    CHECK(cluster[victim].run_until_ready());
    CHECK(!marker(cluster, victim));
  }
}

TEST_CASE("an outdated member of a cluster of two votes for the leader that has its entries") {
  BackedUp two(2);
  two.lose("acknowledged");
  two.check_catches_up("acknowledged");
}

TEST_CASE("an outdated member catches up although it has forgotten the only possible successor") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  grow(cluster, "b");
  cluster.settle();
  cluster.stop("b");
  Backup backup(cluster, "b");
  start_until_ready(cluster, "b");
  grow(cluster, "c");
  REQUIRE(cluster.leader() == "a");
  REQUIRE(*cluster["b"].put("late", "yes"));
  cluster.kill("b");
  backup.put_back();
  REQUIRE(cluster.start("b"));
  REQUIRE(cluster.run_until([&] { return marker(cluster, "b").has_value(); }));
  REQUIRE(cluster.run_until([&] { return !marker(cluster, "b"); }));
  CHECK(cluster["b"].get("late") == "yes");
}

TEST_CASE("a late initial member that restarts before it has stored an entry still votes") {
  PeerCluster cluster;
  cluster.kill("c");
  cluster.wipe("c");
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("early", "yes"));
  REQUIRE(cluster.start("c"));
  cluster["c"].hang_disk(true);
  cluster.settle();
  REQUIRE(cluster["c"]->maintenance().status().leader != raft::kNoNode);
  cluster.kill("c");
  cluster.kill("b");
  cluster.settle();
  REQUIRE(cluster.start("c"));
  CHECK(cluster.run_until([&] { return cluster["c"].get("early") == "yes"; }));
  CHECK(!has_logged(cluster, "c", "lost data"));
}

TEST_CASE("an initial member that merely starts late votes") {
  PeerCluster cluster;
  cluster.kill("c");
  cluster.wipe("c");
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("early", "yes"));
  cluster.kill("a");
  cluster.kill("b");
  REQUIRE(cluster.start("c"));
  REQUIRE(cluster.start("a"));
  CHECK(cluster.run_until([&] { return cluster["c"].get("early") == "yes"; }));
}

TEST_CASE("a wiped initial member whose ID has been removed does not campaign") {
  PeerCluster cluster(3, [](Config& config) { config.pre_vote = false; });
  for (const char* name : {"a", "b", "c"}) REQUIRE(cluster[name].run_until_ready());
  cluster.settle();
  const raft::NodeId id = cluster.id("c");
  cluster.kill("c");
  cluster.wipe("c");
  cluster.settle();
  REQUIRE(cluster.remove("a", id));
  cluster.settle();
  REQUIRE(cluster.start("c"));
  REQUIRE(cluster.run_until([&] { return marker(cluster, "c").has_value(); }));
  CHECK(marker(cluster, "c")->kind == LostData::Kind::kWiped);
  CHECK(cluster["c"]->term() == raft::Term(1));
}

}  // namespace truss::server::testing
