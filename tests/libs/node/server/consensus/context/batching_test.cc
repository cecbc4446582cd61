#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <random>
#include <string>

#include "peer_cluster.h"

/// How a leader batches proposals at different write rates. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// Three members whose messages take 500 µs, so that a commit takes 1 ms.
struct BatchingCluster : PeerCluster {
  BatchingCluster() : first(leader()), other(follower()) {
    settle();
    wire.route = [](const std::string&, const std::string&, const raft::Message&) {
      return std::optional<Duration>(500us);
    };
  }
  void put(
      const std::string& at, std::function<void()> then = [] {}) {
    const MonoTime start = world.clock().now();
    (*this)[at]->kv().propose(Op::kPut, SimServer::put_body("k", "v"),
                              [this, start, then](const Result<ApplyResponse>& result) {
                                acknowledged += result ? 1 : 0;
                                slowest = std::max(slowest, world.clock().now() - start);
                                then();
                              });
  }
  /// In each millisecond, sends three puts to the leader and three to a follower.
  void load(int milliseconds) {
    for (int i = 0; i < milliseconds; ++i) {
      for (int k = 0; k < 6; ++k) put(k < 3 ? first : other);
      world.run_for(1ms);
    }
  }
  /// Sends independent puts to the leader, at a Poisson rate per second.
  void random_load(double rate, int puts) {
    std::mt19937 random(1);
    for (int i = 0; i < puts; ++i) {
      put(first);
      const double seconds = std::exponential_distribution<double>(rate)(random);
      world.run_for(std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds)));
    }
  }

  const std::string first;
  const std::string other;
  int acknowledged = 0;
  Duration slowest{};
};

}  // namespace

TEST_CASE("at a high write rate, a write takes only its round trips") {
  BatchingCluster cluster;
  cluster.load(200);
  cluster.world.run_for(10ms);
  CHECK(cluster.acknowledged == 1200);
  CHECK(cluster.slowest < 2100us);
}

TEST_CASE("independent writes take only their round trips") {
  BatchingCluster cluster;
  cluster.random_load(1000, 1400);
  cluster.world.run_for(10ms);
  CHECK(cluster.acknowledged == 1400);
  CHECK(cluster.slowest < 2100us);
}

TEST_CASE("a burst of large writes to a distant quorum takes no more round trips than one write") {
  BatchingCluster cluster;
  cluster.wire.route = [](auto&, auto&, auto&) { return std::optional<Duration>(75ms); };
  const std::string body = SimServer::put_body("k", std::string(100'000, 'v'));
  for (const auto& [member, time] : {std::pair(cluster.first, 160ms), {cluster.other, 310ms}}) {
    cluster.acknowledged = 0;
    for (int i = 0; i < 100; ++i) {
      cluster[member]->kv().propose(Op::kPut, body, {},
                                    [&cluster](const Result<ApplyResponse>& result) {
                                      cluster.acknowledged += result ? 1 : 0;
                                    },
                                    {.client = 1, .connection = 1});
    }
    cluster.world.run_for(time);
    CHECK(cluster.acknowledged == 100);
    cluster.world.run_for(10s);
  }
}

TEST_CASE("a single client does not wait for a batch, even after a period of high load") {
  BatchingCluster cluster;
  cluster.load(100);
  bool writing = true;
  std::function<void()> next = [&] {
    if (writing) cluster.put(cluster.first, next);
  };
  next();
  cluster.world.run_for(200ms);
  cluster.slowest = {};
  cluster.world.run_for(200ms);
  CHECK(cluster.slowest < 1100us);
  writing = false;
  cluster.world.run_for(10ms);
}

TEST_CASE("writes that wait for a batch survive a leadership transfer") {
  BatchingCluster cluster;
  cluster.load(100);
  cluster[cluster.first]->cluster().move_leader(cluster.id(cluster.other), [](const Result<>&) {});
  cluster.load(100);
  cluster.world.run_for(2s);
  CHECK(cluster.leader() == cluster.other);
  CHECK(cluster.acknowledged == 1200);
}

}  // namespace truss::server::testing
