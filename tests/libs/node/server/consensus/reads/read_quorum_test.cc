#include <doctest/doctest.h>

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "peer_cluster.h"

/// Which followers confirm the reads of a leader of five voters. All times are simulated.
namespace truss::server::testing::quorum_tests {
namespace {

using namespace std::chrono_literals;

struct ReadingCluster : PeerCluster {
  ReadingCluster() : PeerCluster(5), first(leader()) {
    settle();
    for (const char* name : {"a", "b", "c", "d", "e"}) {
      if (name == first) continue;
      followers.push_back(url(name));
      delay[url(name)] = 100us * followers.size();
    }
    wire.route = [this](const std::string& from, const std::string& to, const raft::Message& m) {
      if (m.type == raft::MessageType::kHeartbeat) ++heartbeats[to];
      return std::optional(std::max(delay[from], delay[to]));
    };
  }
  /// Reads once per millisecond, and returns the latencies without the simulator's task times.
  std::vector<Duration> read(int count) {
    heartbeats.clear();
    std::vector<Duration> latencies;
    for (int i = 0; i < count; ++i) {
      const MonoTime start = world.clock().now();
      REQUIRE((*this)[first].read_index());
      latencies.push_back((world.clock().now() - start) / 100us * 100us);
      world.run_for(1ms);
    }
    return latencies;
  }

  const std::string first;
  std::vector<std::string> followers;  // their URLs, the nearest first
  std::map<std::string, Duration> delay;
  std::map<std::string, int> heartbeats;
};

}  // namespace

TEST_CASE("read quorum: only the two fastest of four followers are asked") {
  ReadingCluster cluster;
  CHECK(std::ranges::max(cluster.read(500)) == 400us);
  CHECK(cluster.heartbeats[cluster.followers[1]] >= 500);
  // The others get each tick's heartbeat, and the first round after it.
  CHECK(cluster.heartbeats[cluster.followers[2]] >= 7);
  CHECK(cluster.heartbeats[cluster.followers[2]] < 20);
}

TEST_CASE("read quorum: a follower that slows down delays one read by at most the timeout") {
  ReadingCluster cluster;
  cluster.read(10);
  cluster.delay[cluster.followers[0]] = 10s;
  const std::vector<Duration> latencies = cluster.read(200);
  CHECK(latencies.front() <= 1ms + 600us);
  CHECK(std::ranges::count(latencies, Duration(600us)) >= 199);
}

TEST_CASE("read quorum: distant followers are all asked") {
  ReadingCluster cluster;
  for (auto& [peer, time] : cluster.delay) time *= 20;
  CHECK(std::ranges::max(cluster.read(50)) == 8ms);
  CHECK(cluster.heartbeats[cluster.followers[3]] >= 50);
}

TEST_CASE("read quorum: a leader that reaches only one follower confirms no read") {
  ReadingCluster cluster;
  cluster.read(10);
  for (std::size_t i = 1; i < 4; ++i) cluster.delay[cluster.followers[i]] = 1h;
  CHECK_FALSE(cluster[cluster.first].read_index());
}

}  // namespace truss::server::testing::quorum_tests
