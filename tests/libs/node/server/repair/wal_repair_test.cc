#include <cerrno>

#include "disk_tools.h"
#include "truss/bolt/bolt.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/sync_record.h"
#include "wal_cluster.h"

/// The repair of a corrupt WAL from the other members.
namespace truss::server::testing {

using namespace std::chrono_literals;

TEST_CASE_FIXTURE(WalCluster, "a member that lost the end of its WAL elects no one who lacks it") {
  cluster.kill(names[2]);
  put(names[0], "last");
  kill_all();
  FileSystem& disk = cluster.disk(names[1]);
  SUBCASE("zeros") { corrupt_entry(disk, "last", true); }
  SUBCASE("a changed byte") { corrupt_entry(disk, "last"); }
  SUBCASE("a missing segment") { REQUIRE(disk.remove(tail_segment(disk))); }
  SUBCASE("zeros, after a misdirected write has extended the sync record") {
    overwrite_durably(disk, join_path(kWalDir, wal::kSyncRecordName), "misdirected", 4096);
    corrupt_entry(disk, "last", true);
  }
  start({names[1], names[2]});
  check_no_leader(names[2]);
  cluster.power_off(names[1]);
  start({names[1]});
  check_no_leader(names[2]);
  start({names[0]});
  for (const auto& name : names) check_serves(name, {"applied", "last"});
}

TEST_CASE_FIXTURE(WalCluster, "a member with a corrupt WAL helps to replace a dead leader") {
  put(names[0], "last");
  cluster.settle();
  kill_all();
  corrupt_entry(cluster.disk(names[1]), "last", true);
  start({names[1], names[2]});
  check_serves(names[1], {"applied", "last"});
}

TEST_CASE_FIXTURE(WalCluster, "a follower gets its lost entries without a new election, twice") {
  const raft::Term term = cluster[names[0]]->term();
  for (const std::string key : {"first", "second"}) {
    put(names[1], key);
    cluster.kill(names[1]);
    corrupt_entry(cluster.disk(names[1]), key, true);
    start({names[1]});
    CHECK(cluster[names[1]].logger().contains("repaired a corrupt WAL"));
    check_serves(names[1], {"applied", key});
  }
  CHECK(cluster[names[0]]->term() == term);
}

TEST_CASE_FIXTURE(WalCluster,
                  "three members that are corrupt in different places repair each other") {
  const std::vector<std::string> keys{"k0", "k1", "k2", "k3"};
  for (const auto& key : keys) put(names[0], key);
  cluster.settle();
  kill_all();
  for (std::size_t i = 0; i < 3; ++i) corrupt_entry(cluster.disk(names[i]), keys[i]);
  SUBCASE("at their first start") {}
  SUBCASE("after a second corruption before they meet") {
    start({names[1]});
    cluster.kill(names[1]);
    corrupt_entry(cluster.disk(names[1]), "k0");
  }
  start(names);
  for (const auto& name : names) check_serves(name, keys);
}

TEST_CASE_FIXTURE(WalCluster, "members stop if no copy of an entry is left") {
  cluster.kill(names[2]);
  put(names[0], "kept");
  put(names[0], "last");
  kill_all();
  for (const auto& name : {names[0], names[1]}) corrupt_entry(cluster.disk(name), "last");
  start(names);
  SimMember& member = cluster[names[0]].member();
  REQUIRE(cluster.run_until([&] { return !member.alive(); }));
  CHECK(member.death().find("is lost, and no other member has a copy") != std::string::npos);
  kill_all();
  cluster.config(names[0]).force_new_cluster = true;
  start({names[0]});
  check_serves(names[0], {"applied", "kept"});
}

TEST_CASE_FIXTURE(WalCluster, "a member changes nothing if its peers have no copy either") {
  cluster.kill(names[2]);
  for (const std::string key : {"kept", "lost", "last"}) put(names[0], key);
  kill_all();
  for (const auto& name : {names[0], names[1]}) corrupt_entry(cluster.disk(name), "lost");
  SUBCASE("one gap") {}
  SUBCASE("an earlier gap has a copy") { corrupt_entry(cluster.disk(names[0]), "kept"); }
  start({names[2], names[1]});
  const auto before = fingerprint(cluster.disk(names[0]), "/data");
  REQUIRE_FALSE(cluster.start(names[0]));
  CHECK(cluster.error(names[0]).find("is lost, and no other member has a copy") !=
        std::string::npos);
  CHECK(fingerprint(cluster.disk(names[0]), "/data") == before);
}

TEST_CASE("a member recovers entries that its peers have purged") {
  std::size_t size = 3;
  SUBCASE("in a cluster of three") {}
  SUBCASE("in a cluster of two") { size = 2; }
  WalCluster lab(size);
  const std::string name = lab.names[1];
  for (const std::string& other : lab.names) {
    if (other == name) continue;
    Config& config = lab.cluster.config(other);
    config.snapshot_count = 2;
    config.snapshot_catchup_entries = 1;
    config.wal_segment_bytes = 4 << 10;
    config.max_wals = 1;
    config.purge_interval = 1s;
    lab.cluster.stop(other);
    lab.start({other});
  }
  for (const std::string& other : lab.names) REQUIRE(lab.cluster[other].run_until_ready());
  for (int i = 0; i < 20; ++i) lab.put(name, "k" + std::to_string(i));
  lab.cluster.settle();
  lab.cluster.kill(name);
  corrupt_entry(lab.cluster.disk(name), "k0");
  lab.start({name});
  CHECK(lab.has_marker(name));
  lab.check_serves(name, {"applied", "k0", "k19"});
  CHECK_FALSE(lab.cluster[name].logger().contains("restored lost entries"));
}

TEST_CASE("the loss of an entry that no other voter had does not block a cluster of two") {
  WalCluster two(2);
  two.cluster.kill(two.names[1]);
  two.cluster[two.names[0]]->kv().propose(
      Op::kPut, SimServer::put_body("pending", value_of("pending")), [](const auto&) {});
  two.cluster.world.run_for(50ms);
  two.kill_all();
  corrupt_entry(two.cluster.disk(two.names[0]), "pending");
  two.start(two.names);
  two.check_serves(two.names[0], {"applied"});
}

TEST_CASE_FIXTURE(WalCluster, "a corrupt end without a sync record needs a leader with a quorum") {
  put(names[0], "last");
  cluster.settle();
  cluster.kill(names[1]);
  FileSystem& disk = cluster.disk(names[1]);
  REQUIRE(disk.remove(join_path(kWalDir, wal::kSyncRecordName)));
  const std::string tail = tail_segment(disk);
  overwrite_durably(disk, tail, "\x7f", read_file(disk, tail)->find_last_not_of('\0'));
  cluster.kill(names[2]);
  start({names[1]});
  cluster.world.run_for(10s);
  CHECK(has_marker(names[1]));
  start({names[2]});
  check_serves(names[1], {"applied", "last"});
}

TEST_CASE_FIXTURE(WalCluster, "a power failure at any point of the repair forgets no loss") {
  put(names[0], "last");
  put(names[0], "later");
  cluster.settle();
  kill_all();
  SimFileSystem& disk = cluster.disk(names[1]);
  corrupt_entry(disk, "applied");
  corrupt_entry(disk, "last");
  const raft::SnapshotMark required_end = wal::read_sync_record(disk, kWalDir)->log.last();
  SeededRandom random(1);
  std::vector<std::unique_ptr<SimFileSystem>> crashed;
  disk.observe([&](const auto&) { crashed.push_back(disk.crashed(random)); });
  start({names[1]});
  disk.observe({});
  REQUIRE(crashed.size() > 15);
  const Config& config = cluster.config(names[1]);
  for (const auto& copy : crashed) {
    SimRuntime world(1);
    SimServer server(world, *copy, config);
    REQUIRE_MESSAGE(server.started(), server.error());
    CHECK(server->term() == required_end.term);
    CHECK(load_lost_data(*copy, config).value().value().required_end == required_end);
    CHECK(load_stranded_entries(*copy, config, required_end).size() == 1);
  }
}

TEST_CASE("a member that lost its whole log before its first database commit finds its peers") {
  PeerCluster cluster(3, [](Config& config) { config.backend_batch_interval = 1h; });
  const std::string name = cluster.follower();
  REQUIRE(cluster[name].run_until_ready());
  REQUIRE(*cluster[name].put("key", "value"));
  cluster.kill(name);
  REQUIRE(cluster.disk(name).remove(tail_segment(cluster.disk(name))));
  REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
  CHECK(cluster.run_until([&] { return cluster[name].get("key") == "value"; }));
}

TEST_CASE_FIXTURE(WalCluster, "a member repairs its database first, and then its WAL") {
  fill_and_stop();
  FileSystem& disk = cluster.disk(names[1]);
  corrupt_stored_value(disk, "applied");
  SUBCASE("an entry") { corrupt_entry(disk, "k12"); }
  SUBCASE("the first records") {
    overwrite_durably(disk, tail_segment(disk), std::string(512, 0), 0);
  }
  start({names[0], names[2], names[1]});
  check_serves(names[1], {"applied", "k12", "k23"});
}

TEST_CASE_FIXTURE(WalCluster, "in a cluster, an intact WAL with a newer sync record is lost data") {
  SimFileSystem& disk = cluster.disk(names[1]);
  const std::string copy = read_file(disk, tail_segment(disk)).value();
  put(names[1], "last");
  kill_all();
  overwrite_durably(disk, tail_segment(disk), copy + std::string(4096, '\0'), 0);
  start({names[1]});
  CHECK(has_marker(names[1]));
  start({names[0], names[2]});
  check_serves(names[1], {"applied", "last"});
}

TEST_CASE_FIXTURE(WalCluster, "a member catches up although its lost-data marker was truncated") {
  put(names[1], "last");
  kill_all();
  FileSystem& disk = cluster.disk(names[1]);
  const Config& config = cluster.config(names[1]);
  corrupt_entry(disk, "last", true);
  start({names[1]});
  cluster.kill(names[1]);
  REQUIRE(disk.open(config.dir().lost_data(), {.write = true, .truncate = true}));
  SUBCASE("it keeps its ID") {
    start(names);
    check_serves(names[1], {"applied", "last"});
  }
  SUBCASE("also if it does not know what it has lost") {
    REQUIRE(clear_lost_data(disk, config));
    REQUIRE(save_lost_data(disk, config, {LostData::Kind::kBehind}));
    REQUIRE(disk.open(config.dir().lost_data(), {.write = true, .truncate = true}));
    start(names);
    check_serves(names[1], {"applied", "last"});
  }
  SUBCASE("a wiped directory is still recognized") {
    REQUIRE(save_lost_data(disk, config, {}));
    CHECK(load_lost_data(disk, config).value().value().kind == LostData::Kind::kWiped);
  }
}

TEST_CASE_FIXTURE(WalCluster, "a member catches up although its lost-data marker was extended") {
  put(names[1], "last");
  kill_all();
  FileSystem& disk = cluster.disk(names[1]);
  corrupt_entry(disk, "last", true);
  start({names[1]});
  cluster.kill(names[1]);
  overwrite_durably(disk, cluster.config(names[1]).dir().lost_data(), "misdirected", 4096);
  start(names);
  check_serves(names[1], {"applied", "last"});
}

TEST_CASE("a member recalls its ID if the start of its WAL and its sync record are corrupt") {
  SimFileSystem disk;
  SimRuntime world(1);
  const auto start = [&](std::uint64_t inode) {
    const auto identify = [inode](const std::string&) { return FileIdentity{.inode = inode}; };
    return std::make_unique<SimServer>(world, disk, small_config(), identify);
  };
  auto server = start(1);
  REQUIRE(server->run_until_ready());
  const raft::NodeId id = (*server)->member_id();
  for (const std::string key : {"k0", "k1", "k2"}) REQUIRE(*server->put(key, value_of(key)));
  (*server)->stop();
  server.reset();
  overwrite_durably(disk, tail_segment(disk), std::string(512, 'x'), 0);
  overwrite_durably(disk, join_path(kWalDir, wal::kSyncRecordName), "corrupt", 0);
  CHECK(start(2)->error().find("the member's ID is lost") != std::string::npos);
  server = start(1);
  REQUIRE_MESSAGE(server->started(), server->error());
  REQUIRE(server->run_until_ready());
  CHECK((*server)->member_id() == id);
  CHECK(server->get("k0") == value_of("k0"));
}

TEST_CASE("a member whose database cannot repair its WAL takes the database of a peer") {
  CompatLevel level = CompatLevel::k34;
  SUBCASE("at level 3.4") {}
  SUBCASE("at level 3.6") { level = CompatLevel::k36; }
  for (const bool empty : {true, false}) {
    CAPTURE(empty);
    PeerCluster cluster(3, [level](Config& config) {
      config.compat = level;
      config.snapshot_count = 5;
    });
    const std::string name = cluster.follower();
    REQUIRE(cluster[name].run_until_ready());
    for (int i = 0; i < 20; ++i)
      REQUIRE(*cluster[name].put("k" + std::to_string(i), value_of("k" + std::to_string(i))));
    cluster.settle();
    cluster.stop(name);
    FileSystem& disk = cluster.disk(name);
    corrupt_entry(disk, "k19");
    REQUIRE(disk.remove("/data/member/snap/db"));
    if (empty) REQUIRE(bolt::DB::open(disk, "/data/member/snap/db", {.page_checksums = false}));
    REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
    REQUIRE(cluster[name].run_until_ready());
    CHECK(cluster[name].get("k0") == value_of("k0"));
    CHECK(cluster.run_until([&] { return cluster.same_hash(); }));
  }
}

TEST_CASE("a member with an empty database notices that its WAL has lost its end") {
  PeerCluster cluster(3, [](Config& config) { config.snapshot_count = 5; });
  const std::string name = cluster.follower();
  REQUIRE(cluster[name].run_until_ready());
  for (int i = 0; i < 10; ++i) REQUIRE(*cluster[name].put("k", "v"));
  cluster.settle();
  REQUIRE(*cluster[name].put("last", value_of("last")));
  for (const char* member : {"a", "b", "c"}) cluster.kill(member);
  FileSystem& disk = cluster.disk(name);
  corrupt_entry(disk, "last", true);
  REQUIRE(disk.remove("/data/member/snap/db"));
  REQUIRE(bolt::DB::open(disk, "/data/member/snap/db", {.page_checksums = false}));
  CHECK_FALSE(cluster.start(name));
  CHECK(cluster.error(name).find("start the other members") != std::string::npos);
}

TEST_CASE_FIXTURE(WalCluster, "a repair syncs the database before it drops the entries in it") {
  put(names[0], "last");
  cluster.settle();
  cluster.stop(names[1]);
  SimFileSystem& disk = cluster.disk(names[1]);
  corrupt_entry(disk, "last");
  std::vector<std::string> steps;
  disk.observe([&](const truss::testing::SimOp& op) {
    if (is_sync(op.kind) && op.path.ends_with("/db")) steps.emplace_back("sync");
    if (op.to.ends_with(".wal")) steps.emplace_back("replace");
  });
  start({names[1]});
  disk.observe(nullptr);
  REQUIRE(std::ranges::count(steps, "replace") > 0);
  CHECK(steps.front() == "sync");
}

TEST_CASE_FIXTURE(WalCluster, "a snapshot record that reads as metadata is a corrupt WAL") {
  put(names[0], "last");
  cluster.settle();
  cluster.stop(names[1]);
  FileSystem& disk = cluster.disk(names[1]);
  corrupt_entry(disk, "last");
  start({names[1]});
  cluster.stop(names[1]);
  // The repair has left one segment, whose third record is a snapshot. Its type 5 becomes 1.
  const std::string path = tail_segment(disk);
  const std::size_t type = read_file(disk, path).value().find("\x08\x05\x10");
  REQUIRE(type < 100);
  overwrite_durably(disk, path, "\x01", type + 1);
  start({names[1]});
  check_serves(names[1], {"applied", "last"});
}

}  // namespace truss::server::testing
