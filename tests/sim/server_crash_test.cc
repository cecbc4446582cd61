#include <doctest/doctest.h>

#include "server_workload.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::testing;

TEST_CASE("a member survives a crash at every write and sync point") {
  const std::uint64_t seeds = test_support::usual_share(2);
  const std::uint64_t stride = test_support::usual_short_stride();
  SweepResult total;
  for (std::uint64_t seed : test_support::rotated_seeds(seeds))
    total += sweep_server({.seed = seed, .operations = 100, .stride = stride});
  CHECK_MESSAGE(total.failures == 0, total.report);
  CHECK(total.crashes > 150 * seeds / stride);
  MESSAGE(total.crashes, " crashes at ", total.points, " points");
}

TEST_CASE("a member at level 3.4 does so too") {
  const auto result = sweep_server({.seed = 7,
                                    .operations = 60,
                                    .stride = test_support::usual_short_stride(),
                                    .level = server::CompatLevel::k34});
  CHECK_MESSAGE(result.failures == 0, result.report);
}

TEST_CASE("a member whose level is raised from 3.4 to 3.6 does so too") {
  const auto result = sweep_server({.seed = 9,
                                    .operations = 75,
                                    .stride = test_support::usual_short_stride(),
                                    .level = server::CompatLevel::k34,
                                    .raise_level = true});
  CHECK_MESSAGE(result.failures == 0, result.report);
}

TEST_CASE("a member keeps what it acknowledged when any one call of the disk fails") {
  const std::uint64_t stride = 9 * test_support::usual_stride();
  const auto outcome = sweep_server_faults({.seed = 5, .operations = 60, .stride = stride});
  CHECK_MESSAGE(outcome.failures == 0, outcome.report);
  CHECK(outcome.runs > 450 / stride);
}
