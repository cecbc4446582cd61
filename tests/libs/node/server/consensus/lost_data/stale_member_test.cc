#include "lost_commit_tools.h"

/// A member with the directory of an earlier cluster wins an election in the cluster that has
/// replaced it.
namespace truss::server::testing::lost_commit_test {

using std::chrono::milliseconds;

constexpr const char* kIgnoring = "ignoring a leader";

/// The member c has the keys old0 to old39 and a high term. a and b are recreated or restored.
struct Replaced {
  explicit Replaced(std::function<void(Config&)> change = nullptr) : cluster(3, std::move(change)) {
    put_keys(cluster, "shared", 1);
    stale_id = cluster.id("c");
  }

  void age_and_kill() {
    put_keys(cluster, "old", 40);
    for (int i = 0; i < 6; ++i) {
      const raft::NodeId next = cluster.id(cluster.follower());
      cluster[cluster.leader()]->cluster().move_leader(next, [](const Result<>&) {});
      cluster.world.run_for(seconds(1));
    }
    for (const std::string name : {"a", "b", "c"}) cluster.kill(name);
  }

  void recreate() {
    const raft::Term term = cluster["a"]->term();
    age_and_kill();
    // The histories are hardest to tell apart if they use the same term. A split vote skips one.
    for (int attempt = 0;; ++attempt) {
      REQUIRE(attempt < 20);
      for (const std::string& name : majority) cluster.wipe(name);
      start_majority(attempt * milliseconds(370));
      if (cluster["a"]->term() == term) break;
      for (const std::string& name : majority) cluster.kill(name);
    }
    cluster.settle();
    put_keys(cluster, "new", 5);
  }

  /// Leaves all members stopped, and a and b on a restore that has only the key shared0.
  void restore_majority() {
    std::map<std::string, std::unique_ptr<SimFileSystem>> disks;
    for (const std::string& name : majority) disks[name] = cluster.disk(name).clone();
    const auto swap_disks = [&] {
      for (auto& [name, disk] : disks)
        cluster.replace_disk(name, std::exchange(disk, cluster.disk(name).clone()));
    };
    cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
    restore(cluster, majority);
    cluster.wire.route = nullptr;
    swap_disks();
    start_majority();
    age_and_kill();
    swap_disks();
  }

  void start_majority(Duration delay = {}) {
    for (const std::string& name : majority) {
      REQUIRE(cluster.start(name));
      cluster.world.run_for(delay);
    }
    for (const std::string& name : majority) REQUIRE(cluster[name].run_until_ready());
  }

  /// Starts c, and drops the other members' messages to each other and to c until it is elected.
  void elect_stale_member() {
    cluster.wire.route = [this](const auto&, const auto&, const raft::Message& m) {
      const bool passes = m.from == stale_id || m.type == kVoteResp || m.type == kPreVoteResp;
      return passes ? std::optional<Duration>(milliseconds(1)) : std::nullopt;
    };
    REQUIRE(cluster.start("c"));
    REQUIRE(cluster.run_until([&] { return leads("c"); }));
    cluster.wire.route = nullptr;
  }

  bool leads(const std::string& name) {
    return !has_exited(cluster, name) && cluster[name]->maintenance().status().is_leader;
  }

  void check_majority_serves(const std::string& kept) {
    REQUIRE(cluster.run_until([&] { return leads("a") || leads("b"); }, seconds(5)));
    cluster.settle();
    for (const std::string& name : majority) {
      REQUIRE_FALSE(has_exited(cluster, name));
      CHECK(cluster[name]->serving_state() != ServingState::kNotServing);
      CHECK(*cluster[name].put("after", "v"));
      CHECK(cluster[name].get(kept) == "v");
      CHECK_FALSE(cluster[name].get("old39"));
      CHECK(has_logged(cluster, name, kIgnoring));
      const auto files = cluster.disk(name).list(parent_path(kDb)).value();
      CHECK(
          std::ranges::none_of(files, [](const auto& file) { return file.ends_with(".snap.db"); }));
    }
  }

  PeerCluster cluster;
  const std::vector<std::string> majority{"a", "b"};
  raft::NodeId stale_id;
};

TEST_CASE("stale member: the majority outlasts its election, and then it stops") {
  for (const bool compacted : {false, true}) {
    for (const bool pre_vote : {false, true}) {
      CAPTURE(compacted);
      CAPTURE(pre_vote);
      Replaced r([=](Config& config) {
        if (compacted) snapshot_often(config);
        config.pre_vote = pre_vote;
      });
      r.recreate();
      r.elect_stale_member();
      r.check_majority_serves("new4");
      CHECK(has_exited(r.cluster, "c"));
      CHECK(holders(r.cluster, "a") == 1);
    }
  }
}

TEST_CASE_FIXTURE(Replaced, "stale member: its entries wait for a slow response") {
  recreate();
  SUBCASE("after a write") {}
  SUBCASE("after the startup entry of a restarted follower") {
    const std::string follower = cluster.follower();
    cluster.kill(follower);
    start_until_ready(cluster, follower);
    cluster.settle();
  }
  cluster.wire.query_delay = [](const auto&, const auto&) { return milliseconds(300); };
  elect_stale_member();
  check_majority_serves("new4");
}

TEST_CASE_FIXTURE(Replaced, "stale member: restarts do not win it another election") {
  recreate();
  elect_stale_member();
  cluster.world.run_for(milliseconds(100));
  int votes = 0;
  cluster.wire.tap = [&](const raft::Message& m) {
    votes += m.to == stale_id && m.type == kVoteResp && !m.reject ? 1 : 0;
  };
  // The others cannot elect a leader meanwhile.
  cluster.wire.route = [this](const auto&, const auto&, const raft::Message& m) {
    const bool passes = m.from == stale_id || m.to == stale_id;
    return passes ? std::optional<Duration>(milliseconds(1)) : std::nullopt;
  };
  for (int i = 0; i < 2; ++i) {
    cluster.kill("c");
    REQUIRE(cluster.start("c"));
    cluster.world.run_for(seconds(3));
  }
  cluster.wire.route = nullptr;
  cluster.wire.tap = nullptr;
  CHECK(votes == 0);
  check_majority_serves("new4");
}

TEST_CASE("stale member: without a quorum on either side, no member stops") {
  Replaced r(snapshot_often);
  r.recreate();
  r.cluster.kill("b");
  r.elect_stale_member();
  r.cluster.world.run_for(seconds(40));
  check_no_alarm(r.cluster, {"a", "c"});
  start_until_ready(r.cluster, "b");
  for (const std::string& name : r.majority) CHECK(r.cluster[name].get("new4") == "v");
}

TEST_CASE_FIXTURE(Replaced, "stale member: it does not stop a member that repairs its database") {
  recreate();
  cluster.kill("b");
  REQUIRE(cluster.disk("b").remove(kDb));
  elect_stale_member();
  REQUIRE_MESSAGE(cluster.start("b"), cluster.error("b"));
  REQUIRE(cluster["b"].run_until_ready());
  CHECK(cluster["b"].get("new4") == "v");
  CHECK_FALSE(cluster["b"].get("old39"));
}

struct ReplacedAndCompacted : Replaced {
  ReplacedAndCompacted()
      : Replaced([](Config& config) {
          config.snapshot_count = 20;
          config.snapshot_catchup_entries = 1;
        }) {}
};

TEST_CASE_FIXTURE(ReplacedAndCompacted,
                  "stale member: it does not undo a restore before the first write") {
  restore_majority();
  SUBCASE("the restored members have had a leader") { start_majority(); }
  SUBCASE("they have served health checks, saved raft snapshots and restarted") {
    for (const std::string& name : majority) cluster.config(name).snapshot_count = 1;
    start_majority();
    for (int i = 0; i < 3; ++i) REQUIRE(*cluster["a"].ask(Op::kAlarm, ""));
    cluster.settle();
    for (const std::string& name : majority) cluster.kill(name);
    for (const std::string& name : majority) REQUIRE(cluster.start(name));
  }
  SUBCASE("they have never had a leader") {
    for (const std::string& name : majority) REQUIRE(cluster.start(name));
  }
  elect_stale_member();
  check_majority_serves("shared0");
  CHECK(has_exited(cluster, "c"));
  check_no_alarm(cluster, majority);
}

TEST_CASE("stale member: a resumed leader does not stop the majority of a new cluster") {
  for (int variant = 0; variant < 16; ++variant) {
    const bool has_higher_term = (variant & 1) != 0;
    const bool majority_restarts = (variant & 2) != 0;
    const bool majority_has_longer_log = (variant & 4) != 0;
    const bool is_slow = (variant & 8) != 0;
    CAPTURE(variant);
    Replaced r;
    PeerCluster& cluster = r.cluster;
    const auto move_leader = [&](raft::NodeId next) {
      cluster[cluster.leader()]->cluster().move_leader(next, [](const Result<>&) {});
      cluster.world.run_for(seconds(1));
    };
    for (int i = 0; has_higher_term && i < 4; ++i) move_leader(cluster.id(cluster.follower()));
    move_leader(r.stale_id);
    put_keys(cluster, "old", 40);
    REQUIRE(r.leads("c"));
    cluster["c"].pause(true);
    cluster.wire.isolate(PeerCluster::url("c"));
    for (const std::string& name : r.majority) cluster.kill(name);
    for (const std::string& name : r.majority) cluster.wipe(name);
    r.start_majority();
    for (int i = 0; i < (majority_has_longer_log ? 80 : 5); ++i) {
      REQUIRE(*cluster["a"].put("new" + std::to_string(i), "v"));
    }
    cluster.world.run_for(seconds(1));
    if (majority_restarts) {
      for (const std::string& name : r.majority) cluster.kill(name);
      for (const std::string& name : r.majority) REQUIRE(cluster.start(name));
    }
    if (is_slow) {
      cluster.wire.query_delay = [](const auto&, const auto&) { return milliseconds(300); };
    }
    cluster.wire.heal();
    cluster["c"].pause(false);
    cluster.world.run_for(seconds(20));
    for (const std::string& name : r.majority) {
      REQUIRE_FALSE(has_exited(cluster, name));
      CHECK_FALSE(marker(cluster, name));
      CHECK(*cluster[name].put("after", "v"));
      CHECK(cluster[name].get("new4") == "v");
    }
  }
}

TEST_CASE_FIXTURE(Replaced, "stale member: the advice revives a majority that believed it") {
  cluster[cluster.leader()]->cluster().move_leader(stale_id, [](const Result<>&) {});
  cluster.world.run_for(seconds(1));
  put_keys(cluster, "old", 40);
  REQUIRE(leads("c"));
  cluster["c"].pause(true);
  cluster.wire.isolate(PeerCluster::url("c"));
  for (const std::string& name : majority) cluster.kill(name);
  for (const std::string& name : majority) cluster.wipe(name);
  start_majority();
  REQUIRE(*cluster["a"].put("new", "v"));
  cluster.world.run_for(seconds(1));
  for (const std::string& name : majority) cluster.kill(name);
  for (const std::string& name : majority) REQUIRE(cluster.start(name));
  cluster.wire.heal();
  // Like etcd, the leader says nothing about its history.
  cluster.wire.connects = [](const std::string&, const std::string& to, bool) {
    return to != PeerCluster::url("c");
  };
  cluster["c"].pause(false);
  REQUIRE(cluster.run_until([&] { return marker(cluster, "a") && marker(cluster, "b"); }));
  cluster.kill("c");
  cluster.world.run_for(seconds(15));
  for (const std::string& name : majority) {
    // Outdated copies would see the same, so the members must wait for the operator.
    CHECK_FALSE(leads(name));
    const std::string path = cluster.config(name).dir().lost_data();
    CHECK(has_logged(cluster, name, "if member " + id_text(stale_id) + " has the data from"));
    CHECK(has_logged(cluster, name, "delete " + path));
    REQUIRE(cluster.disk(name).remove(path));
  }
  for (const std::string& name : majority) cluster.stop(name);
  start_majority();
  for (const std::string& name : majority) {
    CHECK(cluster[name].get("new") == "v");
    CHECK(*cluster[name].put("after", "v"));
  }
}

TEST_CASE("a restored member follows a leader of another origin that has a quorum without it") {
  PeerCluster cluster(3, snapshot_often);
  put_keys(cluster, "shared", 1);
  cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
  restore(cluster, {"a", "b", "c"});
  cluster.wire.route = nullptr;
  for (const std::string name : {"a", "b"}) REQUIRE(cluster.start(name));
  put_keys(cluster, "k", 30);
  // etcd would not have recorded the restore.
  for (const std::string name : {"a", "b"}) {
    cluster.stop(name);
    REQUIRE(cluster.disk(name).remove(cluster.config(name).dir().authoritative()));
  }
  for (const std::string name : {"a", "c"}) REQUIRE(cluster.start(name));
  REQUIRE(cluster.run_until([&] { return has_logged(cluster, "c", kIgnoring); }));
  start_until_ready(cluster, "b");
  REQUIRE(cluster["c"].run_until_ready());
  CHECK(cluster["c"].get("k29") == "v");
  check_no_alarm(cluster, {"a", "b", "c"});
}

TEST_CASE("stale member: a restore stays protected when the log no longer shows it") {
  PeerCluster cluster(3, snapshot_often);
  const auto check_health = [&] {
    for (int i = 0; i < 30; ++i) REQUIRE(*cluster[cluster.leader()].ask(Op::kAlarm, ""));
    cluster.settle();
  };
  put_keys(cluster, "shared", 1);
  cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
  restore(cluster, {"a", "b", "c"});
  cluster.wire.route = nullptr;
  for (const std::string name : {"a", "b", "c"}) REQUIRE(cluster.start(name));
  check_health();
  cluster.stop("c");
  cluster.settle();
  check_health();
  // The member a has the longer log, and looks as if it had never been restored.
  for (const std::string name : {"a", "b"}) cluster.stop(name);
  REQUIRE(cluster.disk("a").remove(cluster.config("a").dir().authoritative()));
  for (const std::string name : {"a", "c"}) REQUIRE(cluster.start(name));
  CHECK(cluster.run_until([&] { return has_logged(cluster, "c", "may not have been restored"); }));
}

TEST_CASE("a member that was restored without keys does not ignore its leader") {
  PeerCluster cluster;
  cluster.settle();
  cluster.wire.route = [](const auto&...) { return std::optional<Duration>(); };
  restore(cluster, {"c"});
  for (const std::string name : {"a", "b"}) cluster.kill(name);
  cluster.wire.route = nullptr;
  for (const std::string name : {"a", "c"}) REQUIRE(cluster.start(name));
  REQUIRE(cluster.leader() == "a");
  cluster.settle();
  CHECK_FALSE(has_logged(cluster, "c", kIgnoring));
}

TEST_CASE_FIXTURE(Forked, "lost commit: the holder learns later that its leader has a quorum") {
  SUBCASE("from a response") {}
  SUBCASE("from an append, as under etcd") { block_requests(); }
  for (const std::string& name : {lagging, reverted}) cluster.kill(name);
  REQUIRE(cluster.start(holder));
  cluster.wire.route = [](const auto&, const auto&, const raft::Message& m) {
    return m.type == kAppResp ? std::nullopt : std::optional<Duration>(milliseconds(1));
  };
  for (const std::string& name : {lagging, reverted}) REQUIRE(cluster.start(name));
  REQUIRE(cluster.run_until([&] { return has_logged(cluster, holder, kIgnoring); }));
  cluster.world.run_for(seconds(2));
  check_no_alarm(cluster, {holder});
  cluster.wire.route = nullptr;
  REQUIRE(cluster.run_until([&] { return has_exited(cluster, holder); }));
  CHECK(has_logged(cluster, holder, kReport));
}

}  // namespace truss::server::testing::lost_commit_test
