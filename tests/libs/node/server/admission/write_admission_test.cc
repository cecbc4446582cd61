#include <doctest/doctest.h>

#include "peer_cluster.h"

/// Admission in a cluster. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// A cluster in which one client keeps 2,000 puts pending at a follower.
struct FloodedCluster : PeerCluster {
  static constexpr std::uint64_t kPending = 2'000;

  FloodedCluster() {
    head = leader();
    flooded = follower();
    wire.route = [](const std::string&, const std::string&, const raft::Message&) {
      return std::optional<Duration>(20ms);
    };
  }
  ~FloodedCluster() { end_flood(); }

  void flood() {
    for (std::uint64_t i = 0; i < kPending; ++i) put_again();
  }
  void end_flood() {
    flooding = false;
    world.run_for(20s);
  }
  void put_again() {
    (*this)[flooded]->kv().propose(Op::kPut, SimServer::put_body("noisy", "v"), {},
                                   [this](const Result<ApplyResponse>& applied) {
                                     ++(applied ? succeeded : failed);
                                     if (flooding && applied) put_again();
                                   },
                                   {.client = 1, .connection = 1, .work = work});
  }
  std::uint64_t queued() { return (*this)[flooded]->kv().write_admission_stats().queued; }

  std::string head;
  std::string flooded;
  Duration work{};  ///< of each put, beyond its size
  bool flooding = true;
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
};

TEST_CASE("admission: a distant follower holds back no write while the cluster keeps up") {
  FloodedCluster cluster;
  cluster.flood();
  cluster.world.run_for(500ms);
  CHECK(cluster[cluster.flooded]->kv().write_admission_stats().throttled == 0);
  CHECK(cluster.succeeded == 6 * FloodedCluster::kPending);
}

TEST_CASE("admission: a flood that fills a link waits outside the log, and only while it lasts") {
  FloodedCluster cluster;
  cluster.work = 35us;
  cluster.wire.route = [&clock = cluster.world.clock(), free_at = MonoTime{}](
                           auto&, auto&, const raft::Message& message) mutable {
    if (message.type != raft::MessageType::kProp) return std::optional<Duration>(1ms);
    free_at = std::max(free_at, clock.now()) + 250us * std::ssize(message.entries);
    return std::optional<Duration>(free_at - clock.now());
  };
  for (int occurrence = 0; occurrence < 2; ++occurrence) {
    cluster.flooding = true;
    cluster.put_again();
    cluster.world.run_for(200ms);
    const std::uint64_t before = cluster.succeeded;
    cluster.flood();
    CHECK(cluster.queued() == 0);
    cluster.world.run_for(3s);
    CHECK(cluster.queued() > FloodedCluster::kPending / 4);  // The target latency is 300 ms.
    CHECK(cluster.succeeded - before > 10'000);              // The link carries 12,000.
    cluster.end_flood();
  }
  CHECK(cluster.failed == 0);
}

TEST_CASE("admission: every write waits for a backlog of the apply loop instead of failing") {
  FloodedCluster cluster;
  cluster.flooding = false;
  cluster[cluster.flooded].apply_thread().hang(true);
  for (int i = 0; i < 4; ++i) {
    cluster.flood();
    cluster.world.run_for(200ms);
  }
  bool internal_succeeded = false;
  cluster[cluster.flooded]->leases().grant(
      7, 60, [&](const auto& result) { internal_succeeded = result.has_value(); });
  cluster[cluster.flooded].apply_thread().hang(false);
  cluster.end_flood();
  CHECK(internal_succeeded);
  CHECK(cluster.succeeded == 4 * FloodedCluster::kPending);
}

TEST_CASE("admission: a lost write does not block the next one until its timeout") {
  FloodedCluster cluster;
  bool lose = true;
  cluster.wire.route = [&](const std::string&, const std::string&, const raft::Message& message) {
    const bool lost = message.type == raft::MessageType::kProp && std::exchange(lose, false);
    return lost ? std::nullopt : std::optional<Duration>(1ms);
  };
  int succeeded = 0;
  for (int i = 0; i < 2; ++i) {
    cluster[cluster.flooded]->kv().propose(
        Op::kPut, SimServer::put_body("k", "v"), {},
        [&](const Result<ApplyResponse>& applied) { succeeded += applied ? 1 : 0; },
        {.client = 1, .connection = 1, .work = 1s});
  }
  cluster.world.run_for(4s);
  CHECK(succeeded == 1);
  cluster.end_flood();
  cluster.wire.route = nullptr;
}

TEST_CASE("admission: writes that wait get an error when the quorum is lost or the member stops") {
  FloodedCluster cluster;
  cluster.work = 10ms;
  cluster.wire.isolate(PeerCluster::url(cluster.flooded));
  cluster.flood();
  SUBCASE("timeout") { cluster.world.run_for(9s); }
  SUBCASE("stop") { cluster.stop(cluster.flooded); }
  CHECK(cluster.failed == FloodedCluster::kPending);
}

}  // namespace
}  // namespace truss::server::testing
