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
                                   {.client = 1, .connection = 1});
  }
  /// Runs for `time`, while another client may read at the leader.
  void run(Duration time, bool with_reader) {
    for (; time > 0s; time -= 50ms) {
      if (with_reader) (*this)[head]->kv().note_reader({.client = 2, .connection = 2});
      world.run_for(50ms);
    }
  }
  std::uint64_t queued() { return (*this)[flooded]->kv().write_admission_stats().queued; }

  std::string head;
  std::string flooded;
  bool flooding = true;
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
};

TEST_CASE("admission: a follower holds a flood back only while some member has a light client") {
  FloodedCluster cluster;
  cluster.run(100ms, true);
  cluster.flood();
  cluster.run(200ms, true);
  CHECK(cluster.queued() > FloodedCluster::kPending / 2);
  const std::uint64_t before = cluster.succeeded;
  cluster.run(200ms, true);
  CHECK(cluster.succeeded > before);

  cluster.run(2500ms, false);
  CHECK(cluster.queued() == 0);
  CHECK(cluster.failed == 0);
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
  cluster.world.run_for(1s);
  CHECK(succeeded == 1);
  cluster.end_flood();
  cluster.wire.route = nullptr;
}

TEST_CASE("admission: writes that wait get an error when the quorum is lost or the member stops") {
  FloodedCluster cluster;
  cluster.wire.isolate(PeerCluster::url(cluster.flooded));
  cluster.flood();
  SUBCASE("timeout") { cluster.world.run_for(9s); }
  SUBCASE("stop") { cluster.stop(cluster.flooded); }
  CHECK(cluster.failed == FloodedCluster::kPending);
}

}  // namespace
}  // namespace truss::server::testing
