#include "consensus/batch_pace.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "peer_cluster.h"

/// How a leader batches proposals at different write rates. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// Three members whose messages take 500 µs, so that a commit takes 1 ms.
struct PacedCluster : PeerCluster {
  PacedCluster() : first(leader()), other(follower()) {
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
  std::uint64_t syncs() { return (*this)[first]->maintenance().counters().wal_syncs; }

  const std::string first;
  const std::string other;
  int acknowledged = 0;
  Duration slowest{};
};

/// Returns the interval after many equal batches.
Duration steady_interval(BatchPace& pace, MonoTime& now, std::uint64_t entries, Duration latency) {
  Duration interval{};
  for (std::uint64_t i = 1; i <= 200; ++i) {
    interval = pace.note_batch(now, entries, raft::Index(i));
    now += latency;
    REQUIRE(pace.ends_timed_batch(raft::Index(i)));
    pace.note_commit(now);
  }
  return interval;
}

}  // namespace

TEST_CASE("batches are paced only while they are of medium size and follow each other closely") {
  BatchPace pace;
  MonoTime now = MonoTime{} + 1h;
  CHECK(steady_interval(pace, now, 1, 1ms) == Duration{});
  CHECK(steady_interval(pace, now, 64, 1ms) == Duration{});
  CHECK(steady_interval(pace, now, 4, 20ms) == Duration{});
  CHECK(steady_interval(pace, now, 4, 4ms) == BatchPace::kLongestInterval);
  const Duration interval = steady_interval(pace, now, 4, 1ms);
  CHECK(interval > 1990us);
  CHECK(interval < 2010us);
  CHECK(pace.note_batch(now + 1s, 4, raft::Index(1000)) == Duration{});
}

TEST_CASE("at a high write rate, the leader syncs once in two commit latencies") {
  PacedCluster cluster;
  cluster.load(200);
  const std::uint64_t before = cluster.syncs();
  cluster.load(200);
  CHECK(cluster.syncs() - before <= 110);
  cluster.world.run_for(10ms);
  CHECK(cluster.acknowledged == 2400);
  CHECK(cluster.slowest < 4500us);
}

TEST_CASE("a single client does not wait for a batch, even after a period of high load") {
  PacedCluster cluster;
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
  PacedCluster cluster;
  cluster.load(100);
  cluster[cluster.first]->cluster().move_leader(cluster.id(cluster.other), [](const Result<>&) {});
  cluster.load(100);
  cluster.world.run_for(2s);
  CHECK(cluster.leader() == cluster.other);
  CHECK(cluster.acknowledged == 1200);
}

}  // namespace truss::server::testing
