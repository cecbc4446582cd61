#include "admission/read_pool.h"

#include <doctest/doctest.h>

#include "truss/common/testing/sim_runtime.h"

namespace truss::api {
namespace {

/// A pool whose reads can wait for a simulated disk.
struct PoolLab {
  static constexpr Duration kPatience = std::chrono::milliseconds(1);
  static constexpr std::size_t kThreads = 8;

  ~PoolLab() { timers->stop(); }

  void add_cached() {
    pool.add([this] { ++cached_done; });
  }
  /// The read runs the other executors while it waits, until `is_over` holds.
  void add_cold(std::function<bool()> is_over) {
    pool.add([this, is_over] {
      most_stalled = std::max(most_stalled, ++stalled);
      timeouts += world.run_until(is_over, std::chrono::seconds(1)) ? 0 : 1;
      --stalled;
    });
  }

  truss::testing::SimRuntime world{1};
  std::unique_ptr<Executor> timers = world.make_executor("timers");
  std::size_t cached_done = 0;
  std::size_t stalled = 0;
  std::size_t most_stalled = 0;
  int timeouts = 0;
  ReadPool pool{world, "read", {kThreads, 1, kPatience, timers.get()}};
};

TEST_CASE_FIXTURE(PoolLab, "read pool: reads that arrive together take one task and one timer") {
  add_cached();
  world.run_for(std::chrono::seconds(1));
  CHECK(world.tasks_run() == 1);
  for (int i = 0; i < 100; ++i) add_cached();
  world.run_for(std::chrono::seconds(1));
  CHECK(cached_done == 101);
  CHECK(world.tasks_run() == 3);
}

TEST_CASE_FIXTURE(PoolLab, "read pool: a read passes stalled ones that arrived with it") {
  for (int i = 0; i < 6; ++i) add_cold([this] { return cached_done == 1; });
  add_cached();
  world.run_for(std::chrono::seconds(10));
  CHECK(most_stalled == 6);
  CHECK(timeouts == 0);
}

TEST_CASE_FIXTURE(PoolLab, "read pool: the threads are bounded, and no read is lost") {
  for (std::size_t i = 0; i < 2 * kThreads; ++i) add_cold([] { return false; });
  world.run_for(std::chrono::minutes(1));
  CHECK(most_stalled == kThreads);
  CHECK(timeouts == 2 * kThreads);
}

TEST_CASE_FIXTURE(PoolLab, "read pool: stalls are expected until enough reads were fast") {
  pool.record_duration(kPatience / 2);
  CHECK_FALSE(pool.expects_stalls());
  pool.record_duration(kPatience);
  for (int i = 0; i < ReadPool::kReadsAfterStall; ++i) {
    REQUIRE(pool.expects_stalls());
    add_cached();
    world.run_until_idle();
  }
  CHECK_FALSE(pool.expects_stalls());
}

TEST_CASE_FIXTURE(PoolLab, "read pool: a read that takes about its estimated time is no stall") {
  const Duration cost = kPatience * 3 / 2;
  const auto add_read = [&](Duration takes) {
    pool.add([this, takes] { world.run_for(takes); }, cost);
    add_cached();
    world.run_for(std::chrono::seconds(1));
  };
  add_read(2 * cost);
  CHECK_FALSE(pool.expects_stalls());
  add_read(2 * cost + 2 * kPatience);
  CHECK(pool.expects_stalls());
}

TEST_CASE_FIXTURE(PoolLab, "read pool: stopping runs the queued reads, and drops later ones") {
  pool.record_duration(kPatience);
  for (int i = 0; i < 3; ++i) add_cached();
  pool.stop();
  add_cached();
  world.run_for(std::chrono::seconds(1));
  CHECK(cached_done == 3);
}

}  // namespace
}  // namespace truss::api
