#include "sim_counter.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::replica;

namespace {

/// Gives the node one tick and some requests, or sometimes starts it if it is down.
Result<> take_turn(SimCounter& node, Random& random) try {
  if (!node.replica) return random.below(8) == 0 ? node.start() : Result<>();
  node.replica->node().tick();
  if (random.below(3) == 0) node.add();
  if (random.below(9) == 0) node.get();
  return node.replica->process(node);
} catch (const testing::SimDeath& death) {
  return fail(Code::kAborted, death.why);
}

/// The power fails at a random disk operation, which may be part of a start.
void plan_power_failure(SimCounter& node, Random& random) {
  node.disk.stop_after(1 + random.below(random.below(3) == 0 ? 20 : 400));
}

void cut_power(SimCounter& node, Random& random) {
  node.replica.reset();
  node.disk.crash(random);
  plan_power_failure(node, random);
}

void run_with_faults(SimCounters& cluster, int power_failures) {
  Random& random = cluster.world.random;
  for (SimCounter& node : cluster.nodes) plan_power_failure(node, random);
  for (int tick = 0; power_failures > 0; ++tick) {
    REQUIRE(tick < 100'000);
    if (random.below(40) == 0) cluster.isolated = raft::NodeId(random.below(6));
    const bool fails_everywhere = random.below(300) == 0;
    cluster.deliver();
    for (SimCounter& node : cluster.nodes) {
      const Result<> turn = take_turn(node, random);
      if (!turn && !node.disk.stopped()) FAIL(turn.error().message);
      if (!node.disk.stopped() && !fails_everywhere) continue;
      cut_power(node, random);
      --power_failures;
    }
  }
}

}  // namespace

TEST_CASE("a counter loses no increment in power failures, partitions and snapshot transfers") {
  std::uint64_t snapshots = 0;
  std::uint64_t reads = 0;
  for (const std::uint64_t seed : test_support::rotated_seeds(test_support::usual_share(160))) {
    CAPTURE(seed);
    SimCounters cluster(3, seed);
    run_with_faults(cluster, 30);
    cluster.isolated = raft::kNoNode;
    for (SimCounter& node : cluster.nodes) {
      node.replica.reset();
      node.disk.crash(cluster.world.random);
    }
    REQUIRE(cluster.run(300));
    for (const SimCounter& node : cluster.nodes)
      CHECK(node.value == cluster.world.increments.size());
    snapshots += cluster.snapshots_sent;
    reads += cluster.world.reads;
  }
  CHECK(snapshots > 30);
  CHECK(reads > 30);
}

TEST_CASE("a membership change that has been applied survives a power failure") {
  SimCounters cluster(1);
  REQUIRE(cluster.run(40));
  SimCounter& sole = cluster.nodes[0];
  // The power fails before the snapshot that follows the change.
  sole.disk.inject([](const testing::SimOp& op) -> std::optional<testing::SimFault> {
    if (op.kind != testing::OpKind::kCreate || !op.path.ends_with(".snap")) return std::nullopt;
    return testing::SimFault::error(ENOSPC);
  });
  const raft::ConfChange change{0, raft::ConfChangeType::kAddLearnerNode, raft::NodeId(2), {}};
  REQUIRE(sole.replica->node().propose_conf_change(change).has_value());
  REQUIRE(sole.replica->process(sole));
  REQUIRE(sole.replica->node().conf_state().learners.size() == 1);
  sole.replica.reset();
  sole.disk.crash(cluster.world.random, testing::CrashStyle::kLoseAll);
  REQUIRE(sole.start());
  CHECK(sole.replica->node().conf_state().learners.size() == 1);
}
