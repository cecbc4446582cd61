#include "simulation.h"

#include <doctest/doctest.h>

#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::simulator;

namespace {

#ifdef __SANITIZE_ADDRESS__
constexpr std::uint64_t kRegressionSeeds = 48;
#else
constexpr std::uint64_t kRegressionSeeds = 1600;
#endif

std::string timeline_of(std::uint64_t seed) {
  std::string timeline;
  simulate(seed, parse_faults("default").value(),
           [&](std::string_view line) { timeline.append(line).append("\n"); });
  return timeline;
}

}  // namespace

TEST_CASE("the regression seeds pass with the faults of the fault model") {
  const std::uint64_t seeds = test_support::usual_share(kRegressionSeeds);
  Statistics total;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const Outcome outcome = simulate(seed, parse_faults("default").value());
    CHECK_MESSAGE(outcome.failure.empty(), outcome.failure,
                  "; replay with scripts/simulate --seed ", seed, " --trace");
    total.add(outcome.statistics);
  }
  CHECK(total.responses > 50 * seeds);
  CHECK(total.total_faults() > 3 * seeds);
}

TEST_CASE("a seed has the same timeline on every run") {
  const std::string timeline = timeline_of(2);
  CHECK(timeline.find("FAULT") != std::string::npos);
  CHECK((timeline_of(2) == timeline));
}

TEST_CASE("the default faults are those that Truss survives, and a named class is forced") {
  const FaultSelection selection = parse_faults("default,older-copy").value();
  for (std::size_t i = 0; i < kFaultCount; ++i) {
    const FaultClass& c = fault_classes()[i];
    CHECK(selection.forced[i] == (c.fault == Fault::kOlderCopy));
    CHECK(selection.allowed[i] == (c.survived || selection.forced[i]));
  }
  CHECK(parse_faults("all")->allowed.all());
  CHECK_FALSE(parse_faults("default,"));
}
