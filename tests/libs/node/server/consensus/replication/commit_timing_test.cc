#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/recovery/opening.h"

/// When the database and raft's commit index reach the disk.
namespace truss::server::testing {
namespace {

std::uint64_t applied_on_disk(SimFileSystem& disk) {
  return read_db_summary(*disk.clone(), "/data/member/snap/db").value().meta.consistent_index;
}

}  // namespace

TEST_CASE("by default, the database has each of a stream of small writes 100 ms later") {
  PeerCluster cluster(1, [](Config& c) { c.backend_batch_interval = {}; });
  const std::string name = cluster.leader();
  cluster.world.run_for(std::chrono::seconds(5));
  const std::uint64_t before = applied_on_disk(cluster.disk(name));
  for (std::uint64_t written = 1; written <= 8; ++written) {
    REQUIRE(*cluster[name].put(std::to_string(written), "v"));
    cluster.world.run_for(std::chrono::milliseconds(120));
    CHECK(applied_on_disk(cluster.disk(name)) >= before + written);
  }
}

TEST_CASE("a member that has a long log to replay serves as soon as the replay has finished") {
  using std::chrono::milliseconds;
  PeerCluster cluster(1, [](Config& c) { c.snapshot_count = 100'000; });
  const std::string name = cluster.leader();
  for (int i = 0; i < 6000; ++i) {
    cluster[name]->kv().propose(Op::kPut, SimServer::put_body("k", "v"), [](const auto&) {});
    if (i % 500 == 0) cluster.world.run_for(milliseconds(10));
  }
  REQUIRE(*cluster[name].put("last", "v"));
  cluster.kill(name);
  REQUIRE(cluster.start(name));
  cluster[name].apply_thread().hang(true);
  cluster.world.run_for(milliseconds(50));
  cluster[name].apply_thread().hang(false);
  const MonoTime replay_start = cluster.world.clock().now();
  REQUIRE(cluster[name].run_until_ready());
  CHECK(cluster.world.clock().now() - replay_start < milliseconds(100));
  CHECK(cluster[name].get("last") == "v");
}

TEST_CASE("the commit index of the last put is on disk long before the database commits") {
  PeerCluster cluster(3, [](Config& c) { c.backend_batch_interval = std::chrono::hours(1); });
  const std::string leader = cluster.leader();
  const std::string survivor = cluster.follower();
  REQUIRE(*cluster[leader].put("last", "v"));
  cluster.world.run_for(5 * cluster.config(leader).heartbeat_interval / 2);
  for (const char* name : {"a", "b", "c"}) cluster.power_off(name);
  cluster.config(survivor).force_new_cluster = true;
  REQUIRE_MESSAGE(cluster.start(survivor), cluster.error(survivor));
  REQUIRE(cluster[survivor].run_until_ready());
  CHECK(cluster[survivor].get("last") == "v");
}

}  // namespace truss::server::testing
