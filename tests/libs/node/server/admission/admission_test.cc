#include <doctest/doctest.h>

#include <list>
#include <map>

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
  for (int i = 0; i < 200; ++i)
    bench.submit(on(1, 1), 15ms, AdmissionQueue::kMaxWaitingBytes / 128);
  CHECK(bench.queue.stats().queued == 128);
  REQUIRE(bench.failures.size() == 71);
  CHECK(bench.failures.front() == errors::too_many_requests());
  bench.submit(on(1, 2), 15ms, AdmissionQueue::kMaxWaitingBytes / 128);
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

/// A log whose latency is a fixed time plus the time for the work in flight.
struct LogModel {
  /// Keeps up to `demand` in flight for `time`. Returns the share of the throughput without a
  /// limit.
  double run(Duration demand, Duration time) {
    const MonoTime start = now;
    Duration done{};
    while (now < start + time) {
      const Duration in_flight = std::min(demand, budget.limit());
      const MonoTime admitted = std::exchange(now, now + latency(in_flight));
      budget.observe({admitted, now, in_flight});
      done += in_flight;
    }
    return (1.0 * done / (now - start)) / (1.0 * demand / latency(demand));
  }
  Duration latency(Duration in_flight) const {
    return fixed + std::chrono::duration_cast<Duration>(in_flight * slowness);
  }

  Duration fixed;
  double slowness;
  WriteBudget budget{};
  MonoTime now{1h};
};

TEST_CASE("admission: the write budget keeps the log busy and short at any distance and speed") {
  for (const Duration fixed : {1ms, 10ms, 30ms, 160ms, 300ms}) {
    for (const double slowness : {0.1, 1.0, 6.0}) {
      CAPTURE(fixed.count());
      CAPTURE(slowness);
      LogModel log{fixed, slowness};
      log.run(25us, 1s);
      CHECK(log.budget.is_at_maximum());
      CHECK(log.run(WriteBudget::kMost, 1min) > 0.75);
      CHECK(log.latency(log.budget.limit()) < 5 * log.latency(WriteBudget::kLeast) + 60ms);
    }
  }
}

TEST_CASE("admission: the write budget stays within the member's memory") {
  LogModel log{300ms, 0.1, WriteBudget(200ms)};
  CHECK(log.budget.limit() == 200ms);
  log.run(WriteBudget::kMost, 1min);
  CHECK(log.budget.limit() == 200ms);
}

TEST_CASE("admission: the write budget does not mistake distance or slow syncs for a queue") {
  LogModel log{300ms, 0.5};
  SUBCASE("from the first write on") {}
  SUBCASE("after the quorum has moved away") {
    log.fixed = 2ms;
    log.run(50ms, 1s);
    log.fixed = 300ms;
    log.run(50ms, 2s);
  }
  CHECK(log.run(50ms, 10s) == doctest::Approx(1));
  CHECK(log.budget.limit() == WriteBudget::kMost);
}

}  // namespace
}  // namespace truss::server
