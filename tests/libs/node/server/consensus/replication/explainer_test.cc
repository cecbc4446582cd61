#include "consensus/replication/explainer.h"

#include <doctest/doctest.h>

#include "sim_cluster.h"
#include "truss/common/testing/memory_logger.h"

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;
using truss::testing::MemoryLogger;

namespace {

constexpr Duration kTimeout = std::chrono::seconds(1);

std::size_t count(const MemoryLogger& log, std::string_view text) {
  const auto lines = log.lines();
  return static_cast<std::size_t>(std::count_if(lines.begin(), lines.end(), [&](const auto& line) {
    return line.find(text) != std::string::npos;
  }));
}

/// A leader's view of one follower.
raft::Status with_follower(raft::LagReason lag, std::uint64_t behind, std::uint64_t silent = 0) {
  raft::Status status;
  status.id = raft::NodeId(1);
  status.soft_state.role = raft::Role::kLeader;
  status.peers.push_back({raft::Progress(raft::NodeId(2), raft::Index(1), {1, 0}), lag, behind});
  status.peers.back().progress.silent_ticks = silent;
  return status;
}

}  // namespace

TEST_CASE("a leader says why it stopped, and which follower is gone and back") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  const std::string gone = SimCluster::other({leader});
  const MemoryLogger& log = cluster[leader].logger();
  cluster.kill(gone);
  cluster.world.run_for(std::chrono::seconds(10));
  CHECK_MESSAGE(count(log, "a follower does not respond") == 1, log.text());
  CHECK(count(log, "a follower is lagging") == 0);
  CHECK(log.contains("the follower has not responded"));
  cluster.start(gone);
  cluster.world.run_for(std::chrono::seconds(10));
  CHECK(count(log, "a follower has caught up") == 1);
  for (const std::string& name : SimCluster::names()) {
    if (name != leader) cluster.kill(name);
  }
  cluster.world.run_for(std::chrono::seconds(10));
  CHECK_MESSAGE(
      log.contains("is no longer the leader reason=this node did not hear from a majority"),
      log.text());
}

TEST_CASE("appends under way are worth a word only where many are missing, and if it lasts") {
  MemoryLogger log;
  Explainer explainer(log, kTimeout, 10);
  MonoTime now{};
  const auto look = [&](raft::LagReason lag, std::uint64_t behind) {
    explainer.look(with_follower(lag, behind), now += kTimeout);
  };
  for (int i = 0; i < 3; ++i) look(raft::LagReason::kCatchingUp, 10);
  look(raft::LagReason::kProbing, Explainer::kFewEntries);
  look(raft::LagReason::kCatchingUp, 0);
  look(raft::LagReason::kNone, 0);
  // A quorum check has just begun: nobody was heard since, and somebody a moment ago.
  for (int i = 0; i < 3; ++i) look(raft::LagReason::kInactive, 10);
  CHECK(log.lines().empty());
  for (int i = 0; i < 5; ++i) look(raft::LagReason::kWindowFull, Explainer::kFewEntries + i);
  CHECK_MESSAGE(log.lines().size() == 1, log.text());
}

TEST_CASE("a snapshot on its way is worth one word, whoever was heard since the quorum check") {
  MemoryLogger log;
  Explainer explainer(log, kTimeout, 10);
  MonoTime now{};
  for (const auto lag : {raft::LagReason::kWaitingForSnapshot, raft::LagReason::kInactive}) {
    raft::Status status = with_follower(lag, Explainer::kFewEntries);
    status.peers.back().progress.on_snapshot_sent(raft::Index(5));
    for (int i = 0; i < 3; ++i) explainer.look(status, now += kTimeout);
  }
  CHECK_MESSAGE(log.lines().size() == 1, log.text());
  CHECK(log.contains("a follower is lagging"));
  CHECK(log.contains("a snapshot is being sent"));
}
