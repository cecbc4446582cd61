#include "simulation.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::simulator;

namespace {

#ifdef TRUSS_ASAN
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

Statistics check_seeds(const std::string& faults, std::uint64_t first, std::uint64_t count) {
  Statistics total;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const Outcome outcome = simulate(seed, parse_faults(faults).value());
    CHECK_MESSAGE(outcome.failure.empty(), outcome.failure,
                  "; replay with scripts/simulate --faults ", faults, " --seed ", seed, " --trace");
    total.add(outcome.statistics);
  }
  return total;
}

std::uint64_t times_reached(const Statistics& statistics, std::string_view state) {
  const auto states = rare_states();
  return statistics.states[std::ranges::find(states, state, &RareState::name) - states.begin()];
}

}  // namespace

TEST_CASE("the regression seeds pass with the faults of the fault model") {
  const std::uint64_t seeds = test_support::usual_share(kRegressionSeeds);
  const Statistics total = check_seeds("default", 1 + test_support::rotation() * seeds, seeds);
  CHECK(total.responses > 50 * seeds);
  CHECK(total.total_faults() > 3 * seeds);
  if (seeds < 100) return;
  // Any change can give a seed another timeline, so this keeps the seeds from becoming trivial.
  for (const std::string state :
       {"snapshot installed", "database repaired", "corrupt WAL repaired", "rejoin completed",
        "index loaded from its checkpoint", "learner promoted", "write that waits for admission",
        "lost writes reported"}) {
    CHECK_MESSAGE(times_reached(total, state) > 0, state);
  }
}

TEST_CASE("without faults, no request fails, no lease is lost and no member stops serving") {
  const std::uint64_t seeds = test_support::usual_share(kRegressionSeeds / 20);
  CHECK(times_reached(check_seeds("none", 1 + test_support::rotation() * seeds, seeds),
                      "load served without faults") == seeds);
}

// Most of these seeds found their bugs with nearby peers and unlimited disks.
TEST_CASE("the seeds that have found a bug pass") {
  for (const std::uint64_t seed :
       {100'963,   101'307,   200'619,    201'290,    202'061,    230'087,    240'191,   880'265,
        1'000'982, 2'004'034, 2'004'368,  2'016'042,  5'007'052,  6'013'082,  9'107'828, 9'211'114,
        9'221'380, 9'228'909, 31'025'633, 31'103'372, 31'110'748, 31'127'350, 41'000'859}) {
    check_seeds("default,nearby", seed, 1);
  }
  for (const std::uint64_t seed : {220'467, 220'489}) {
    check_seeds("default,nearby,wipe,wipe-with-rejoin", seed, 1);
  }
  for (const std::uint64_t seed : {6'000'051, 8'000'447, 8'007'936}) {
    check_seeds("default", seed, 1);
  }
  for (const std::uint64_t seed : {98'003'402, 98'003'427, 98'008'158}) {
    check_seeds("all,volume-rollback", seed, 1);
  }
  check_seeds("default,older-copy", 47, 1);
}

TEST_CASE("a returning member with a higher term does not stop the majority") {
  const std::uint64_t seeds = test_support::usual_share(kRegressionSeeds / 4);
  const Statistics total = check_seeds("volume-rollback", 1, seeds);
  if (seeds >= 25) CHECK(times_reached(total, "conflicting leader ignored") > 0);
}

TEST_CASE("an older copy does no harm in the cases that a member can decide") {
  check_seeds("default,older-copy", 1, test_support::usual_share(kRegressionSeeds / 5));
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

TEST_CASE("a partial partition cuts a link, and a misdirected write misses its offset") {
  int partitions = 0;
  int misdirected = 0;
  std::string intended;
  const auto examine = [&](std::string_view line) {
    if (line.find("affected links:") != line.npos) {
      ++partitions;
      CHECK(line.find('>') != line.npos);
    } else if (line.find("misdirects ") != line.npos) {
      intended = line;
    } else if (line.find("the write went to offset ") != line.npos) {
      ++misdirected;
      const std::string offset(line.substr(line.rfind(' ') + 1));
      CHECK_MESSAGE(intended.find("[" + offset + ",") == intended.npos, intended);
    }
  };
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    simulate(seed, parse_faults("partial-partition,misdirected-write").value(), examine);
  }
  CHECK(partitions > 0);
  CHECK(misdirected > 0);
}

TEST_CASE("the statistics of a run are available before it ends") {
  Statistics progress;
  std::uint64_t faults_seen = 0;
  const auto sink = [&](std::string_view line) {
    if (line.find(" FAULT ") != std::string_view::npos)
      CHECK(progress.total_faults() == ++faults_seen);
  };
  const Outcome outcome = simulate(1, parse_faults("kill").value(), sink, &progress);
  CHECK(faults_seen > 0);
  CHECK(progress.simulated_ms == outcome.statistics.simulated_ms);
}
