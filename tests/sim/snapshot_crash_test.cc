#include <doctest/doctest.h>

#include "snapshot_workload.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::testing;

TEST_CASE("a follower survives a crash at every point of receiving a snapshot") {
  const std::uint64_t seeds = test_support::usual_share(2);
  const std::uint64_t stride = test_support::usual_short_stride();
  SweepResult total;
  for (std::uint64_t seed : test_support::rotated_seeds(seeds))
    total += sweep_snapshot({.seed = seed, .stride = stride});
  CHECK_MESSAGE(total.failures == 0, total.report);
  CHECK(total.crashes > 100 * seeds / stride);
  MESSAGE(total.crashes, " crashes at ", total.points, " points");
}

TEST_CASE("a follower at level 3.4 does so too") {
  const auto result = sweep_snapshot({.seed = 3,
                                      .rounds = 1,
                                      .stride = test_support::usual_short_stride(),
                                      .level = server::CompatLevel::k34});
  CHECK_MESSAGE(result.failures == 0, result.report);
}

TEST_CASE("a follower that receives a snapshot keeps its data when a call of the disk fails") {
  const std::uint64_t stride = 8 * test_support::usual_stride();
  const auto outcome = sweep_snapshot_faults({.seed = 5, .rounds = 1, .stride = stride});
  CHECK_MESSAGE(outcome.failures == 0, outcome.report);
  CHECK(outcome.runs > 240 / stride);
}
