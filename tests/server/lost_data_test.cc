#include "truss/server/lost_data.h"

#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "truss/wal/wal.h"

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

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

bool has_exited(PeerCluster& cluster, const std::string& name) {
  return !cluster[name].member().alive();
}

std::optional<LostData> marker(PeerCluster& cluster, const std::string& name) {
  return load_lost_data(cluster.disk(name), cluster.config(name)).value();
}

bool has_logged(PeerCluster& cluster, const std::string& name, const std::string& text) {
  return cluster[name].logger().text().find(text) != std::string::npos;
}

/// A copy of the files of a stopped member.
class Backup {
 public:
  Backup(PeerCluster& cluster, std::string name) : cluster_(cluster), name_(std::move(name)) {
    for (const std::string dir : {"/data/member/snap", "/data/member/wal"}) {
      const auto names = cluster_.disk(name_).list(dir).value();
      for (const std::string& file : names) {
        const std::string path = join_path(dir, file);
        files_[path] = read_file(cluster_.disk(name_), path, 1U << 30).value();
      }
    }
  }

  void put_back() {
    cluster_.wipe(name_);
    FileSystem& disk = cluster_.disk(name_);
    for (const auto& [path, bytes] : files_) {
      REQUIRE(make_dirs(disk, parent_path(path)));
      const auto file = disk.open(path, {.write = true, .create = true}).value();
      REQUIRE(file->pwrite(bytes, 0));
      REQUIRE(file->sync());
      for (std::string dir = path; dir != "/";) REQUIRE(disk.sync_dir(dir = parent_path(dir)));
    }
  }

 private:
  PeerCluster& cluster_;
  const std::string name_;
  std::map<std::string, std::string> files_;
};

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

/// Adds a learner through `a` and promotes it.
void grow(PeerCluster& cluster, const std::string& name) {
  cluster.settle();
  REQUIRE(cluster.add("a", name, true));
  cluster.settle();
  REQUIRE_MESSAGE(cluster.join(name), cluster.error(name));
  REQUIRE(cluster[name].run_until_ready());
  cluster.settle();
  REQUIRE(cluster.promote("a", cluster.id(name)));
}

/// Stops the only member, `a`, and replaces its log with a snapshot of term 1, as a restore does.
void restore_alone(PeerCluster& cluster) {
  const raft::NodeId id = cluster.id("a");
  const std::string identity = wal::encode_identity({id, cluster["a"]->cluster_id().value()});
  raft::Snapshot snapshot;
  snapshot.metadata.index = raft::Index{cluster["a"]->maintenance().status().applied.value()};
  snapshot.metadata.term = raft::Term{1};
  snapshot.metadata.conf_state.voters = {id};
  snapshot.data = SharedBytes::copy(snap::write_v2_store({*cluster["a"]->members(), {}, {}}));
  cluster.stop("a");
  FileSystem& disk = cluster.disk("a");
  REQUIRE(remove_all(disk, "/data/member/wal"));
  NullLogger logger;
  REQUIRE(snap::Snapshotter(disk, logger, "/data/member/snap").save(snapshot));
  truss::testing::SimProcess process;
  wal::Options options;
  options.segment_bytes = cluster.config("a").wal_segment_bytes;
  const auto log = wal::Wal::create(disk, process, "/data/member/wal", identity, options).value();
  log->save_snapshot({snapshot.metadata.index, raft::Term{1}}, &snapshot.metadata.conf_state);
  log->save({raft::Term{1}, id, snapshot.metadata.index}, {});
  log->close();
}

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

void start_until_ready(PeerCluster& cluster, const std::string& name) {
  REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
  REQUIRE(cluster[name].run_until_ready());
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
  auto log = wal::open_and_read(cluster.disk("b"), process, "/data/member/wal", {}, {}).value();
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
  restore_alone(cluster);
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

TEST_CASE("the only voter ignores a stranger's message that shows no loss") {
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
