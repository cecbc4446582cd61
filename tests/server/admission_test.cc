#include <doctest/doctest.h>

#include <list>
#include <map>

#include "admission/census.h"
#include "admission/write_budget.h"
#include "truss/server/admission_queue.h"
#include "truss/server/errors.h"

namespace truss::server {
namespace {

using namespace std::chrono_literals;

/// Submits requests to a queue, and finishes the started ones on demand, oldest first.
struct AdmissionBench final : Clock {
  struct Started {
    std::uint64_t connection;
    Duration cost;
    AdmissionQueue::Ticket ticket;
  };

  explicit AdmissionBench(Duration budget) : queue(*this, budget) {}
  ~AdmissionBench() override { queue.stop(); }
  MonoTime now() const override { return time; }
  WallTime wall() const override { return {}; }

  bool submit(const Requester& from, Duration cost, std::size_t bytes = 0) {
    return queue.admit(
        from, cost, bytes,
        [this, connection = from.connection, cost](Result<AdmissionQueue::Ticket> t) {
          if (!t) return failures.push_back(t.error());
          running.push_back({connection, cost, *std::move(t)});
        });
  }
  /// Returns the connection of the request that has finished.
  std::uint64_t finish_one(Duration took = {}) {
    REQUIRE(!running.empty());
    Started first = std::move(running.front());
    running.pop_front();
    served[first.connection] += std::max(first.cost, took);
    first.ticket.finish(took);
    return first.connection;
  }

  MonoTime time{1h};
  AdmissionQueue queue;
  std::list<Started> running;
  std::vector<Error> failures;
  std::map<std::uint64_t, Duration> served;
};

Requester on(std::uint64_t client, std::uint64_t connection) {
  return {.client = client, .connection = connection};
}

TEST_CASE("admission: a flood fills the budget, and a light flow starts beside it at once") {
  AdmissionBench bench(4ms);
  for (int i = 0; i < 1000; ++i) bench.submit(on(1, 1), 100us);
  CHECK(bench.running.size() == 40);
  CHECK(bench.submit(on(2, 2), 100us));  // another client
  CHECK(bench.submit(on(1, 3), 100us));  // another connection of the same client
  CHECK_FALSE(bench.submit(on(1, 1), 100us));
}

TEST_CASE("admission: a cheap request passes expensive ones on its connection") {
  AdmissionBench bench(4ms);
  for (int i = 0; i < 64; ++i) bench.submit(on(1, 1), 15ms);
  CHECK(bench.running.size() == 1);
  CHECK(bench.submit(on(1, 1), 25us));
}

TEST_CASE("admission: more connections give a client no larger share") {
  AdmissionBench bench(1ms);
  for (std::uint64_t i = 0; i < 5000; ++i) bench.submit(on(1, 100 + i % 500), 200us);
  for (int i = 0; i < 5000; ++i) bench.submit(on(2, 1), 100us);
  CHECK(bench.queue.load().running <= 2ms);
  for (int i = 0; i < 3000; ++i) bench.finish_one();
  CHECK(bench.served[1] >= 195ms);
  CHECK(bench.served[1] <= 205ms);
}

TEST_CASE("admission: a flow pays for the time that its estimates have missed") {
  AdmissionBench bench(1ns);
  for (int i = 0; i < 1000; ++i) {
    for (const std::uint64_t client : {1, 2}) bench.submit(on(client, client), 1ms);
  }
  for (int i = 0; i < 550; ++i)
    bench.finish_one(bench.running.front().connection == 1 ? 10ms : 1ms);
  CHECK(bench.served[1] <= bench.served[2] + 20ms);
  CHECK(bench.served[2] <= bench.served[1] + 20ms);
}

TEST_CASE("admission: a stream of new cheap clients does not starve an expensive request") {
  for (const Duration budget : {Duration(1ns), Duration(4ms)}) {
    AdmissionBench bench(budget);
    std::uint64_t next = 10;
    for (int i = 0; i < 200; ++i, ++next) bench.submit(on(next, next), 100us);
    bench.submit(on(1, 1), 20ms);
    // Its fair turn comes when each of the 200 others has had as much as it asks for.
    int others = 0;
    for (; bench.finish_one() != 1 && others < 50'000; ++others, ++next)
      bench.submit(on(next, next), 100us);
    CHECK(others < 50'000);
  }
}

TEST_CASE("admission: a full queue rejects only the flow that fills it") {
  AdmissionBench bench(1ns);
  for (int i = 0; i < 200; ++i) bench.submit(on(1, 1), 15ms, 1 << 20);
  CHECK(bench.queue.stats().queued == 128);
  REQUIRE(bench.failures.size() == 71);
  CHECK(bench.failures.front() == errors::too_many_requests());
  bench.submit(on(1, 2), 15ms, 1 << 20);
  CHECK(bench.queue.stats().queued == 129);
  CHECK(bench.queue.stats().rejected == 71);
}

TEST_CASE("admission: every waiting request ends exactly once") {
  AdmissionBench bench(1ns);
  const auto gone = std::make_shared<std::atomic<bool>>(false);
  Duration throttled{0};
  bench.submit(on(1, 1), 1ms);
  bench.submit({.gone = gone, .client = 1, .connection = 1}, 1ms);
  bench.submit({.client = 1, .connection = 1, .throttled = &throttled}, 1ms);
  bench.time += 2s;
  bench.submit(on(1, 1), 1ms);
  *gone = true;
  bench.finish_one();
  REQUIRE(bench.failures.size() == 1);
  CHECK(bench.failures.back().code == Code::kCanceled);
  CHECK(throttled == 2s);

  bench.time += 8s;
  bench.submit(on(1, 1), 1ms);
  bench.queue.expire(7s);
  REQUIRE(bench.failures.size() == 2);
  CHECK(bench.failures.back() == errors::timeout());

  bench.queue.stop();
  bench.submit(on(2, 2), 1ms);
  REQUIRE(bench.failures.size() == 4);
  CHECK(bench.failures.back() == errors::stopped());
  CHECK(bench.queue.stats().queued == 0);
}

TEST_CASE("admission: a forgotten request holds no budget, and frees none when it finishes") {
  AdmissionBench bench(1ms);
  for (int i = 0; i < 3; ++i) bench.submit(on(1, 1), 15ms);
  bench.queue.forget_running();
  CHECK(bench.running.size() == 2);
  bench.finish_one();
  CHECK(bench.running.size() == 1);
  CHECK(bench.queue.load().running == 15ms);
}

TEST_CASE("admission: a paused flow holds up nobody else") {
  AdmissionBench bench(1ns);
  const FlowId flow = flow_of(on(1, 1), 1ms);
  bench.queue.set_paused(1, flow, true);
  CHECK_FALSE(bench.submit(on(1, 1), 1ms));
  CHECK(bench.submit(on(1, 2), 1ms));
  bench.finish_one();
  CHECK(bench.running.empty());
  bench.queue.set_paused(1, flow, false);
  CHECK(bench.finish_one() == 1);
}

TEST_CASE("admission: the write budget keeps the log busy and short at any speed") {
  for (const Duration idle :
       {Duration(200us), Duration(2ms), Duration(3700us), Duration(10ms), Duration(150ms)}) {
    for (const double slowness : {0.25, 1.0, 2.0}) {
      CAPTURE(idle.count());
      CAPTURE(slowness);
      WriteBudget budget;
      Duration latency{0};
      for (int round = 0; round < 2000; ++round) {
        latency = idle + std::chrono::duration_cast<Duration>(budget.shared() * slowness);
        budget.observe(
            {.latency = latency, .cost = 25us, .running = budget.shared(), .limited = true});
      }
      CHECK(latency <= std::max<Duration>(3 * idle, WriteBudget::kLeastTarget) * 11 / 10);
      CHECK(latency > idle);
      if (idle <= 10ms) CHECK(latency >= 2 * idle);  // at least half of the peak throughput
    }
  }
}

TEST_CASE("admission: the write budget shrinks while more than a few writes in 100 are slow") {
  const auto settled = [](int slow_every) {
    WriteBudget budget;
    for (int round = 1; round < 2000; ++round) {
      const Duration latency = 1ms + budget.shared() + (round % slow_every == 0 ? 20ms : 0ms);
      budget.observe(
          {.latency = latency, .cost = 25us, .running = budget.shared(), .limited = true});
    }
    return budget.shared();
  };
  CHECK(settled(20) < settled(500) / 2);
}

TEST_CASE("admission: the census tells a light client from the members of a uniform load") {
  Census census;
  MonoTime now{1h};
  const auto is_uneven = [&] {
    const Census::Extremes found = census.extremes(now);
    return found.lightest <= found.heaviest / Census::kLightRatio;
  };
  const auto flood = [&](Duration time) {
    for (const MonoTime end = now + time; now < end; now += 10ms) {
      for (std::uint64_t key = 0; key < 100; ++key) census.note(key, 100us, now);
    }
  };
  flood(1s);
  CHECK_FALSE(is_uneven());

  census.note(1000, 25us, now);
  CHECK(is_uneven());
  flood(3s);
  CHECK_FALSE(is_uneven());  // It was a single command.

  flood(5s);
  census.note(1000, 25us, now);
  flood(10s);
  CHECK(is_uneven());  // It calls rarely, but regularly.
  flood(6s);
  CHECK_FALSE(is_uneven());

  for (std::uint64_t key = 0; key < 2 * Census::kMaxAccounts; ++key)
    census.note(2000 + key, 3ms, now);
  CHECK(is_uneven());  // Those that it has no room for may be light.
}

}  // namespace
}  // namespace truss::server
