#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/server/errors.h"

/// Writes that have not reached the database count toward the quota and the memory limits.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

struct BurstCluster : PeerCluster {
  using PeerCluster::PeerCluster;

  void send(const std::string& name, int count, const std::string& suffix = "") {
    const std::string body = SimServer::put_body("k", std::string(50'000, 'v')) + suffix;
    for (int i = 0; i < count; ++i) {
      (*this)[name]->kv().propose(Op::kPut, body, [counts = results](Result<ApplyResponse> r) {
        ++(*counts)[r ? "" : r.error().message];
      });
    }
  }
  void send_steadily(const std::string& name, int count) {
    for (int i = 0; i < count; ++i, world.run_for(10ms)) send(name, 1);
  }
  int succeeded() const { return (*results)[""]; }
  int lacked_space() const { return (*results)[errors::no_space().message]; }
  std::uint64_t log_bytes(const std::string& name) {
    return (*this)[name]->maintenance().counters().raft_queued_bytes;
  }

  std::shared_ptr<std::map<std::string, int>> results =
      std::make_shared<std::map<std::string, int>>();
};

void use_quota_of_1_mb(Config& config) { config.quota_backend_bytes = 1'000'000; }

TEST_CASE("unwritten data: a burst stops at the quota, and the members agree") {
  for (const std::size_t size : {1, 3}) {
    BurstCluster c(size, use_quota_of_1_mb);
    const std::string leader = c.leader();
    c.send(size == 1 ? leader : c.follower(), 100);
    c.world.run_for(2s);
    CHECK(c.succeeded() == 19);
    CHECK(c.lacked_space() == 81);
    CHECK(c.log_bytes(leader) < 1'000'000);
    CHECK(c.same_hash());
  }
}

TEST_CASE("unwritten data: writes in flight that store nothing raise no alarm") {
  BurstCluster c(3, use_quota_of_1_mb);
  const std::string with_missing_lease = "\x18\x07";
  c.send(c.leader(), 100, with_missing_lease);
  c.send(c.leader(), 5);
  c.world.run_for(2s);
  CHECK(c.succeeded() == 5);
  CHECK(c.lacked_space() == 0);
}

TEST_CASE("unwritten data: a member can crash while writes wait for the quota") {
  BurstCluster c(3, use_quota_of_1_mb);
  const std::string leader = c.leader();
  c.send(leader, 100);
  c.power_off(leader);
  REQUIRE(c.start(leader));
  CHECK(c.run_until([&] { return c.same_hash(); }));
}

TEST_CASE("unwritten data: a leader that cannot apply delays proposals and loses none") {
  BurstCluster c(3, [](Config& config) { config.max_unsynced_bytes = 100'000; });
  const std::string leader = c.leader();
  for (const std::string& through : {leader, c.follower()}) {
    c.world.run_for(1s);
    const std::uint64_t before = c.log_bytes(leader);
    c[leader].apply_thread().hang(true);
    c.send_steadily(through, 40);
    CHECK(c.log_bytes(leader) < before + 600'000);
    c[leader].apply_thread().hang(false);
  }
  c.world.run_for(2s);
  CHECK(c.succeeded() == 80);
  CHECK(c.same_hash());
}

TEST_CASE("unwritten data: a leader sends a snapshot instead of keeping more log than fits") {
  BurstCluster c(3, [](Config& config) {
    config.snapshot_catchup_bytes = 200'000;
    config.max_log_bytes = 500'000;
  });
  const std::string leader = c.leader();
  const std::string absent = c.follower();
  c.kill(absent);
  c.send_steadily(leader, 40);
  CHECK(c.log_bytes(leader) < 700'000);
  REQUIRE(c.start(absent));
  CHECK(c.run_until([&] { return c.same_hash(); }));
}

}  // namespace
}  // namespace truss::server::testing
