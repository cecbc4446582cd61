#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "consensus/context/batch_window.h"
#include "peer_cluster.h"

/// How a leader batches proposals at different write rates. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// Three members whose messages take 500 µs, so that a commit takes 1 ms.
struct BatchingCluster : PeerCluster {
  BatchingCluster() : first(leader()), other(follower()) {
    settle();
    wire.route = [this](const std::string&, const std::string& to, const raft::Message& message) {
      if (to == other && message.type == raft::MessageType::kApp && !message.entries.empty())
        ++batches;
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
  /// Runs clients that send their next put `pause` after each response.
  void waiting_load(int clients, Duration pause, Duration time) {
    std::multiset<MonoTime> due;
    for (int i = 0; i < clients; ++i) due.insert(world.clock().now() + i * 100us);
    for (const MonoTime end = world.clock().now() + time; world.clock().now() < end;) {
      while (!due.empty() && *due.begin() <= world.clock().now()) {
        due.erase(due.begin());
        put(first, [this, &due, pause] { due.insert(world.clock().now() + pause); });
      }
      world.run_for(100us);
    }
    world.run_for(20ms);
  }

  const std::string first;
  const std::string other;
  int acknowledged = 0;
  int batches = 0;
  Duration slowest{};
};

/// Starts a batch every 5 ms, and reports the given numbers of uncommitted entries in turn.
struct ObservedWindow {
  void feed(Duration time, const std::vector<std::uint64_t>& in_flight, std::size_t entries = 5) {
    for (std::size_t i = 0; time > 0ms; time -= 5ms, ++i) {
      now += 5ms;
      window.record_append(now, entries, in_flight[i % in_flight.size()]);
    }
  }
  /// Feeds a load that looks independent, but whose rate depends on whether it is paced. Returns
  /// the share of the time in which it was paced.
  double feed_reacting(Duration time, std::size_t paced_entries, std::size_t unpaced_entries) {
    Duration paced{};
    for (Duration fed{}; fed < time; fed += 20ms) {
      if (paces()) paced += 20ms;
      feed(20ms, {1, 2, 1, 9}, paces() ? paced_entries : unpaced_entries);
    }
    return std::chrono::duration<double>(paced) / time;
  }
  bool paces() const { return window.ends() == now + BatchWindow::kPacingInterval; }

  BatchWindow window;
  MonoTime now = MonoTime() + 1h;
};

}  // namespace

TEST_CASE("at a high write rate, a write takes only its round trips") {
  BatchingCluster cluster;
  cluster.load(200);
  cluster.world.run_for(10ms);
  CHECK(cluster.acknowledged == 1200);
  CHECK(cluster.slowest < 2100us);
}

TEST_CASE("a thousand independent writes per second share a batch every five milliseconds") {
  BatchingCluster cluster;
  cluster.random_load(1000, 1000);
  cluster.batches = 0;
  cluster.random_load(1000, 400);
  cluster.world.run_for(10ms);
  CHECK(cluster.acknowledged == 1400);
  CHECK(cluster.batches < 92);
  CHECK(cluster.slowest <= BatchWindow::kPacingInterval + 1100us);

  SUBCASE("waiting clients that follow are not paced for long") {
    cluster.waiting_load(2, 500us, 600ms);
    cluster.slowest = {};
    cluster.waiting_load(2, 500us, 100ms);
    CHECK(cluster.slowest < 2100us);
  }
}

TEST_CASE("light loads and clients that wait for each response are not paced") {
  BatchingCluster cluster;
  SUBCASE("light") { cluster.random_load(300, 300); }
  SUBCASE("one client") { cluster.waiting_load(1, 100us, 700ms); }
  SUBCASE("four clients") { cluster.waiting_load(4, 2ms, 700ms); }
  CHECK(cluster.acknowledged >= 300);
  CHECK(cluster.slowest < 2100us);
}

TEST_CASE("pacing needs a heavy load whose bursts are far above its average") {
  const auto favored = [](std::uint64_t rate, std::uint64_t average, std::uint64_t maximum) {
    return BatchWindow::favors_pacing({.time = 1s,
                                       .entries = rate,
                                       .batches = 100,
                                       .sum_in_flight = 100 * average,
                                       .max_in_flight = maximum});
  };
  CHECK(favored(1000, 3, 9));
  CHECK_FALSE(favored(499, 3, 9));
  CHECK_FALSE(favored(3001, 3, 9));
  for (std::uint64_t clients = 1; clients <= 64; ++clients) {
    for (std::uint64_t average = clients <= 4 ? 1 : (clients + 1) / 2; average <= clients;
         ++average)
      CHECK_FALSE(favored(1000, average, clients));
  }
}

TEST_CASE_FIXTURE(ObservedWindow, "pacing continues although it raises the average in flight") {
  feed(800ms, {1, 1, 2, 1, 2, 1, 7});
  REQUIRE(paces());
  feed(3s, {5, 4, 6, 3, 10, 5, 4});
  CHECK(paces());
}

TEST_CASE_FIXTURE(ObservedWindow, "waiting clients suspend pacing only until the next idle time") {
  feed(800ms, {1, 1, 2, 1, 2, 1, 7});
  feed(800ms, {8, 8, 7});
  REQUIRE_FALSE(paces());
  feed(2s, {1, 1, 2, 1, 2, 1, 7});
  CHECK_FALSE(paces());
  now += 1s;
  feed(800ms, {1, 1, 2, 1, 2, 1, 7});
  CHECK(paces());
}

TEST_CASE_FIXTURE(ObservedWindow, "pacing stops if it lowers the rate of distant clients") {
  feed(420ms, {1, 1, 2, 1, 2, 1, 7}, 10);
  REQUIRE(paces());
  feed(700ms, {3, 13}, 8);
  CHECK_FALSE(paces());
}

TEST_CASE_FIXTURE(ObservedWindow, "pacing that makes the load light is not retried at once") {
  feed(420ms, {1, 1, 2, 1, 2, 1, 7}, 3);
  REQUIRE(paces());
  feed(420ms, {3, 13}, 2);
  REQUIRE_FALSE(paces());
  feed(800ms, {1, 1, 2, 1, 2, 1, 7}, 3);
  CHECK_FALSE(paces());
}

TEST_CASE_FIXTURE(ObservedWindow, "the leader notices waiting clients that arrive during pacing") {
  feed_reacting(1500ms, 5, 5);
  REQUIRE(paces());
  SUBCASE("they join the load") { CHECK(feed_reacting(5s, 8, 12) < 0.25); }
  SUBCASE("they replace the load at the same rate") {
    feed_reacting(4500ms, 5, 7);
    CHECK(feed_reacting(30s, 5, 7) < 0.1);
  }
  SUBCASE("none arrive") { CHECK(feed_reacting(30s, 5, 5) > 0.88); }
}

TEST_CASE_FIXTURE(ObservedWindow, "eight waiting clients do not start pacing") {
  feed(500ms, {3, 4, 2, 8, 3, 2, 4});
  CHECK_FALSE(paces());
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
