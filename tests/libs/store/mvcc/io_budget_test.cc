#include "truss/mvcc/io_budget.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>

namespace truss::mvcc {
namespace {

using namespace std::chrono_literals;

struct BudgetedJobs {
  /// Runs three jobs for a minute, and returns their steps per second. If `sync` is not zero, a
  /// WAL sync of that length follows each step.
  int rate(IoBudget::Priority priority, IoCost cost, Duration step, Duration sync = {}) {
    std::array<MonoTime, 3> next{now, now, now};
    int steps = 0;
    for (const MonoTime end = now + 60s; now < end; ++steps) {
      MonoTime& job = *std::ranges::min_element(next);
      now = std::max(now, job) + step;
      job = budget.charge(priority, cost, now - step, now);
      if (sync > 0s) budget.record_wal_sync(now, now + sync);
    }
    return steps / 60;
  }

  IoBudget budget;
  MonoTime now{1h};
};

TEST_CASE("I/O budget: routine jobs share one rate, which counts operations and bytes") {
  constexpr auto kRoutine = IoBudget::Priority::kRoutine;
  CHECK(BudgetedJobs().rate(kRoutine, {1, 4096}, 10us) == 4);
  CHECK(BudgetedJobs().rate(kRoutine, {2, 4096}, 10us) == 2);
  CHECK(BudgetedJobs().rate(kRoutine, {1, 1 << 20}, 10us) == 1);
}

TEST_CASE("I/O budget: jobs yield to the WAL, never stop, and recover") {
  constexpr auto kPrompt = IoBudget::Priority::kPrompt;
  BudgetedJobs jobs;
  CHECK(jobs.rate(kPrompt, {1, 0}, 2ms) >= 250);
  CHECK(jobs.rate(kPrompt, {1, 0}, 2ms, 2ms) == 55);
  const int beside_slow_syncs = jobs.rate(kPrompt, {1, 0}, 2ms, 5ms + 2ms);
  CHECK(beside_slow_syncs >= 8);
  CHECK(beside_slow_syncs < 50);
  CHECK(jobs.rate(kPrompt, {1, 0}, 2ms, 2ms) == 55);
}

TEST_CASE("I/O budget: slow WAL syncs are not blamed on reads from the page cache") {
  BudgetedJobs jobs;
  jobs.budget.record_wal_sync(jobs.now, jobs.now + 1ms);
  CHECK(jobs.rate(IoBudget::Priority::kPrompt, {8, 0}, 1ms, 100ms) > 100);
  CHECK(jobs.budget.step_operations(jobs.now) == 64);
}

}  // namespace
}  // namespace truss::mvcc
