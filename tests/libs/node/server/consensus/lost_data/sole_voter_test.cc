#include <algorithm>

#include "lost_data_tools.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/segment.h"
#include "truss/wal/wal.h"

/// Members whose data directory says that they are the only voter, rightly or not.
namespace truss::server::testing {
namespace {

/// Sends `a` a heartbeat from a leader that it does not know.
void send_unknown_heartbeat(PeerCluster& cluster) {
  raft::Message heartbeat;
  heartbeat.type = raft::MessageType::kHeartbeat;
  heartbeat.from = raft::NodeId(77);
  heartbeat.to = cluster.id("a");
  heartbeat.term = raft::Term{50};
  heartbeat.commit = raft::Index{1000};
  cluster.wire.carry(PeerCluster::url("a"), PeerCluster::url("a"), std::move(heartbeat));
  cluster.settle();
}

/// A cluster that `a` bootstrapped alone. Its --initial-cluster still lists only itself.
struct Grown {
  Grown() {
    REQUIRE(cluster["a"].run_until_ready());
    grow(cluster, "b");
    grow(cluster, "c");
    REQUIRE(*cluster["a"].put("old", "yes"));
    cluster.settle();
  }

  void check_first_member_exits() {
    CHECK(cluster.run_until([&] { return has_exited(cluster, "a"); }, std::chrono::seconds(10)));
    cluster.power_off("a");
    CHECK_FALSE(cluster.start("a"));
    CHECK(cluster.error("a").find("already been bootstrapped") != std::string::npos);
  }

  PeerCluster cluster{1};
};

}  // namespace

TEST_CASE_FIXTURE(Grown, "a wiped first member that lists only itself exits") {
  SUBCASE("after it was the leader") {}
  SUBCASE("after it was a follower") {
    cluster.stop("a");
    REQUIRE(!cluster.leader().empty());
    REQUIRE(cluster.start("a"));
    REQUIRE(cluster["a"].run_until_ready());
  }
  SUBCASE("when only one other member runs") { cluster.kill("c"); }
  cluster.kill("a");
  cluster.wipe("a");
  REQUIRE(cluster.start("a"));
  check_first_member_exits();
}

TEST_CASE_FIXTURE(Grown, "a wiped first member exits even if restarts have raised its term") {
  cluster.kill("a");
  cluster.wipe("a");
  cluster.wire.isolate(PeerCluster::url("a"));
  for (int start = 0; start < 5; ++start) {
    if (start > 0) cluster.stop("a");
    REQUIRE(cluster.start("a"));
    REQUIRE(cluster["a"].run_until_ready());
  }
  REQUIRE(*cluster["b"].put("later", "yes"));
  cluster.wire.heal();
  check_first_member_exits();
}

TEST_CASE_FIXTURE(Grown, "a wiped first member that has been restarted exits on a vote request") {
  for (const char* name : {"a", "b", "c"}) cluster.kill(name);
  cluster.wipe("a");
  start_until_ready(cluster, "a");
  cluster.kill("a");
  start_until_ready(cluster, "a");
  REQUIRE(cluster.start("b"));
  check_first_member_exits();
}

TEST_CASE_FIXTURE(Grown, "--force-new-cluster chooses the data of a member that is marked wiped") {
  cluster.kill("a");
  cluster.wipe("a");
  cluster.wire.isolate(PeerCluster::url("a"));
  start_until_ready(cluster, "a");
  REQUIRE(*cluster["a"].put("new", "yes"));
  cluster.wire.heal();
  check_first_member_exits();
  for (const bool force : {true, false}) {
    cluster.config("a").force_new_cluster = force;
    start_until_ready(cluster, "a");
    cluster.settle();
    REQUIRE(!has_exited(cluster, "a"));
    CHECK(cluster["a"].get("new") == "yes");
    CHECK(cluster["a"]->maintenance().status().is_leader);
    cluster.stop("a");
  }
}

TEST_CASE("a restored cluster of one ignores its old leader after a raft snapshot and a restart") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("restored", "yes"));
  restore(cluster, {"a"});
  cluster.config("a").snapshot_count = 5;
  start_until_ready(cluster, "a");
  for (int i = 0; i < 30; ++i) REQUIRE(*cluster["a"].put("key", "value"));
  cluster.settle();
  cluster.stop("a");
  start_until_ready(cluster, "a");
  send_unknown_heartbeat(cluster);
  REQUIRE(!has_exited(cluster, "a"));
  CHECK(has_logged(cluster, "a", "unknown member"));
  CHECK(cluster["a"].get("restored") == "yes");
  CHECK(!marker(cluster, "a"));
}

TEST_CASE("the first member catches up from a copy that was taken before the cluster grew") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("early", "yes"));
  cluster.stop("a");
  Backup backup(cluster, "a");
  start_until_ready(cluster, "a");
  grow(cluster, "b");
  grow(cluster, "c");
  REQUIRE(*cluster["a"].put("late", "yes"));
  cluster.kill("a");
  backup.put_back();
  REQUIRE(!cluster.leader().empty());
  REQUIRE(cluster.start("a"));
  CHECK(cluster.run_until([&] { return cluster["a"].get("late") == "yes"; }));
  CHECK(!marker(cluster, "a"));
}

TEST_CASE_FIXTURE(Grown, "a wiped first member acknowledges no write while it listens for peers") {
  cluster.stop("a");
  REQUIRE(!cluster.leader().empty());
  cluster.wipe("a");
  cluster.config("a").advertise_peer_urls_given = true;
  REQUIRE(cluster.start("a"));
  CHECK_FALSE(cluster["a"].put("new", "yes").has_value());
  check_first_member_exits();
}

TEST_CASE("an outdated first member of a cluster of two stops accepting writes") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("early", "yes"));
  cluster.stop("a");
  Backup backup(cluster, "a");
  start_until_ready(cluster, "a");
  grow(cluster, "b");
  cluster.kill("a");
  backup.put_back();
  REQUIRE(cluster.start("a"));
  REQUIRE(cluster.run_until([&] { return marker(cluster, "a").has_value(); }));
  cluster.power_off("a");
  REQUIRE(cluster.start("a"));
  for (int i = 0; i < 3; ++i) CHECK_FALSE(*cluster["a"].put("forked", "yes"));
  cluster.kill("b");
  CHECK(cluster["a"].run_until_ready());
}

TEST_CASE("the only voter is not marked wiped if it had data before an unknown leader appeared") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  REQUIRE(*cluster["a"].put("key", "value"));
  cluster.stop("a");
  start_until_ready(cluster, "a");
  send_unknown_heartbeat(cluster);
  CHECK(has_exited(cluster, "a"));
  cluster.kill("a");
  start_until_ready(cluster, "a");
  CHECK(cluster["a"].get("key") == "value");
}

TEST_CASE_FIXTURE(Grown, "a forced cluster of one ignores a leader that it has never heard of") {
  cluster.stop("a");
  REQUIRE(!cluster.leader().empty());
  cluster.config("a").force_new_cluster = true;
  cluster.wire.isolate(PeerCluster::url("a"));
  REQUIRE(cluster.start("a"));
  REQUIRE(cluster["a"].run_until_ready());
  cluster.stop("a");
  cluster.config("a").force_new_cluster = false;
  REQUIRE(cluster.start("a"));
  for (int i = 0; i < 50; ++i) {
    raft::Message heartbeat;
    heartbeat.type = raft::MessageType::kHeartbeat;
    heartbeat.from = i % 2 == 0 ? cluster.id("b") : raft::NodeId(77);
    heartbeat.to = cluster.id("a");
    heartbeat.term = raft::Term{50};
    heartbeat.commit = raft::Index{1000};
    cluster.wire.heal();
    cluster.wire.carry(PeerCluster::url("b"), PeerCluster::url("a"), std::move(heartbeat));
    cluster.world.run_for(std::chrono::milliseconds(10));
  }
  CHECK(*cluster["a"].put("new", "yes"));
  CHECK(!marker(cluster, "a"));
}

TEST_CASE("the only voter ignores an unknown member's message that shows no loss") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  raft::Message message;
  message.from = raft::NodeId(77);
  message.to = cluster.id("a");
  SUBCASE("a heartbeat with a term that no leader has") {
    message.type = raft::MessageType::kHeartbeat;
    message.term = raft::Term{1};
  }
  SUBCASE("a vote request long after the bootstrap") {
    cluster.world.run_for(std::chrono::minutes(2));
    message.type = raft::MessageType::kVote;
    message.term = message.log_term = raft::Term{9};
  }
  cluster.wire.carry(PeerCluster::url("a"), PeerCluster::url("a"), std::move(message));
  cluster.settle();
  REQUIRE(!has_exited(cluster, "a"));
  CHECK(*cluster["a"].put("key", "value"));
}

TEST_CASE("the only voter does not take a learner that it is promoting for an unknown member") {
  PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  SUBCASE("in its first run") {}
  SUBCASE("after a restart") {
    cluster.stop("a");
    start_until_ready(cluster, "a");
  }
  cluster.settle();
  REQUIRE(cluster.add("a", "b", true));
  cluster.settle();
  REQUIRE_MESSAGE(cluster.join("b"), cluster.error("b"));
  cluster.settle();
  cluster["a"].apply_thread().hang(true);
  cluster["a"]->cluster().promote(cluster.id("b"), [](const Result<ApplyResponse>&) {});
  REQUIRE(cluster.run_until([&] {
    const auto members = cluster["b"]->members();
    return std::ranges::none_of(*members, [](const auto& member) { return member.is_learner; });
  }));
  bool asked = false;
  cluster.wire.tap = [&](const raft::Message& m) {
    asked |= m.type == raft::MessageType::kPreVote;
  };
  cluster.wire.block(PeerCluster::url("a"), PeerCluster::url("b"));
  REQUIRE(cluster.run_until([&] { return asked; }));
  cluster.world.run_for(std::chrono::milliseconds(100));
  cluster.wire.tap = nullptr;
  REQUIRE_FALSE(has_exited(cluster, "a"));
  CHECK_FALSE(marker(cluster, "a"));
  cluster.wire.heal();
  cluster["a"].apply_thread().hang(false);
  cluster.settle();
  CHECK(*cluster["a"].put("k", "v"));
}

}  // namespace truss::server::testing
