#include <doctest/doctest.h>

#include "disk_tools.h"
#include "peer_cluster.h"
#include "truss/apply/database_membership.h"
#include "truss/cluster/membership.h"
#include "truss/snap/snap_file.h"

/// Data directories without `.snap` files and snapshots without v2 data, as etcd 3.8 makes them.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

/// Three voters and a learner, after a fourth voter was added and removed again.
struct WithoutV2Data {
  WithoutV2Data() {
    cluster.wire.change_snapshot = [](raft::Snapshot& snapshot) {
      CHECK(snap::parse_v2_store(snapshot.data.view()));  // etcd before 3.8 needs the data.
      snapshot.data = {};
    };
    leader = cluster.leader();
    write(100);
    cluster.settle();
    const auto added = cluster.add(leader, "gone", true);
    REQUIRE(added);
    removed = std::get<MembersResult>(added->result).changed.id;
    REQUIRE(cluster.remove(leader, removed));
    REQUIRE(cluster.add(leader, "d", true));
    follower = cluster.follower();
    write(3);
    cluster.settle();
  }
  static void tune(Config& config) {
    config.compat = CompatLevel::k37;
    config.snapshot_count = 40;
    config.snapshot_catchup_entries = 10;
    config.max_wals = 1;
    config.purge_interval = std::chrono::seconds(1);
    config.auto_repair = false;
  }
  void write(int count) {
    for (int i = 0; i < count; ++i) REQUIRE(*cluster[leader].put("key", std::string(2000, 'x')));
  }
  /// Returns the paths of the member's `.snap` files, oldest first.
  std::vector<std::string> snap_files(const std::string& name) {
    std::vector<std::string> paths;
    const auto files = cluster.disk(name).list("/data/member/snap").value();
    for (const std::string& file : files) {
      if (file.ends_with(".snap")) paths.push_back("/data/member/snap/" + file);
    }
    return paths;
  }
  void remove_snap_files(const std::string& name, std::size_t kept = 0) {
    const auto paths = snap_files(name);
    for (std::size_t i = kept; i < paths.size(); ++i) REQUIRE(cluster.disk(name).remove(paths[i]));
  }
  void check_follows(const std::string& name) {
    write(1);
    REQUIRE(cluster.run_until([&] { return cluster.same_hash(); }));
    CHECK(*cluster[name]->members() == *cluster[leader]->members());
    CHECK(cluster.transport(name).local().is_removed(removed));
  }

  PeerCluster cluster{3, tune};
  std::string leader;
  std::string follower;
  raft::NodeId removed;
};

TEST_CASE_FIXTURE(WithoutV2Data, "a member needs no .snap file, and then writes one") {
  cluster.stop(follower);
  SUBCASE("there is none") { remove_snap_files(follower); }
  SUBCASE("there is only an older one") { remove_snap_files(follower, 1); }
  SUBCASE("they have no v2 data") {
    for (const std::string& path : snap_files(follower)) {
      auto snapshot = snap::decode_snap_file(read_file(cluster.disk(follower), path).value());
      snapshot->data = {};
      const auto file = cluster.disk(follower).open(path, {.write = true, .truncate = true});
      REQUIRE((*file)->pwrite(snap::encode_snap_file(*snapshot), 0));
    }
  }
  for (int start = 0; start < 2; ++start) {
    cluster.kill(follower);
    REQUIRE_MESSAGE(cluster.start(follower), cluster.error(follower));
    CHECK(cluster[follower].logger().contains("reading the members from the database"));
  }
  check_follows(follower);
  cluster.settle();
  cluster.power_off(follower);
  REQUIRE_MESSAGE(cluster.start(follower), cluster.error(follower));
  CHECK_FALSE(cluster[follower].logger().contains("reading the members from the database"));
  check_follows(follower);
  CHECK(cluster.wire.counts().snapshots_begun == 0);
}

TEST_CASE_FIXTURE(WithoutV2Data, "--force-new-cluster needs no .snap file") {
  for (const char* const name : {"a", "b", "c"}) cluster.stop(name);
  remove_snap_files(follower);
  cluster.config(follower).force_new_cluster = true;
  REQUIRE_MESSAGE(cluster.start(follower), cluster.error(follower));
  REQUIRE(cluster[follower].run_until_ready());
  CHECK(cluster[follower]->members()->size() == 1);
  CHECK(cluster[follower].get("key") == std::string(2000, 'x'));
}

TEST_CASE_FIXTURE(WithoutV2Data, "a snapshot without v2 data brings the database's members") {
  write(100);
  REQUIRE(cluster.join("d", tune));
  REQUIRE(cluster["d"].run_until_ready());
  CHECK(cluster.wire.counts().snapshots_delivered == 1);
  check_follows("d");
  cluster.power_off("d");
  REQUIRE_MESSAGE(cluster.start("d"), cluster.error("d"));
  check_follows("d");
  CHECK(cluster.promote(leader, cluster.id("d")));
}

TEST_CASE_FIXTURE(WithoutV2Data, "a received database is installed at a start without its .snap") {
  cluster.stop(follower);
  write(200);
  REQUIRE(cluster.start(follower));
  // Raft accepts a snapshot only after the replay, so the apply thread hangs between the two.
  cluster[follower].snapshot_thread().hang(true);
  cluster.world.run_for(std::chrono::milliseconds(200));
  cluster[follower].apply_thread().hang(true);
  cluster[follower].snapshot_thread().hang(false);
  REQUIRE(cluster.run_until([&] { return cluster.wire.counts().snapshots_delivered == 1; }));
  cluster.settle();
  cluster.kill(follower);
  remove_snap_files(follower);
  SimFileSystem& disk = cluster.disk(follower);
  SUBCASE("the database is there") {
    REQUIRE_MESSAGE(cluster.start(follower), cluster.error(follower));
    CHECK(cluster[follower].logger().contains("installing the snapshot database"));
    check_follows(follower);
  }
  SUBCASE("the database is lost") {
    const auto files = disk.list("/data/member/snap").value();
    for (const std::string& file : files) {
      if (file.ends_with(".snap.db")) REQUIRE(disk.remove("/data/member/snap/" + file));
    }
    const auto before = fingerprint(disk, "/data");
    CHECK_FALSE(cluster.start(follower));
    CHECK(fingerprint(disk, "/data") == before);
  }
}

TEST_CASE("a database that is newer than its snapshot gives the snapshot's members") {
  const raft::NodeId stays(1), promoted(2), leaves(3), joins(4), long_gone(5);
  DbSummary db;
  db.meta.consistent_index = 20;
  for (const raft::NodeId id : {joins, stays, promoted})
    db.membership.members.emplace_back().id = id;
  db.membership.removed = {leaves, long_gone};
  raft::SnapshotMetadata snapshot;
  snapshot.index = raft::Index(10);
  snapshot.conf_state.voters = {stays, leaves};
  snapshot.conf_state.learners = {promoted};
  const auto membership = snap::parse_v2_store(snap::write_v2_store(membership_at(snapshot, db)));
  REQUIRE(membership);
  CHECK(cluster::conf_state_of(membership->members) == snapshot.conf_state);
  CHECK(membership->removed == std::vector{long_gone});
}

}  // namespace
