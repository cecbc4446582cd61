#include "services/drain_round.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <future>

#include "truss/common/testing/sim_runtime.h"

namespace {

struct DrainedStream final : truss::api::DrainRound::Stream {
  void drain(truss::api::DrainRound&) override { drained.set_value(); }
  std::promise<void> drained;
};

/// Notes its number for each of its slices.
struct NumberedStream final : truss::api::DrainRound::Stream {
  NumberedStream(std::vector<int>& log, int own) : order(log), number(own) {}
  void drain(truss::api::DrainRound&) override { order.push_back(number); }
  std::vector<int>& order;
  int number;
};

}  // namespace

TEST_CASE("a stream with much output is drained while the producing task is still running") {
  truss::ThreadRuntime runtime;
  const auto watches = runtime.make_relay("watches", truss::Lent::kNo);
  const auto apply = runtime.make_relay("apply", truss::Lent::kYes);
  truss::api::DrainRound round(*watches);
  // Repeat, because a thread that has just started checks its queue anyway.
  for (int i = 0; i < 10; ++i) {
    const auto stream = std::make_shared<DrainedStream>();
    const auto drained = stream->drained.get_future();
    std::promise<std::future_status> seen;
    apply->post([&] {
      round.add({stream}, 1 << 20);
      seen.set_value(drained.wait_for(std::chrono::minutes(1)));
    });
    const std::future_status within_turn = seen.get_future().get();
    drained.wait();
    CHECK(within_turn == std::future_status::ready);
    if (within_turn != std::future_status::ready) break;
  }
  apply->stop();
  watches->stop();
}

TEST_CASE("a light stream passes a thousand others that were added before it") {
  truss::testing::SimRuntime runtime(1);
  const auto executor = runtime.make_executor("watches");
  truss::api::DrainRound round(*executor);
  std::vector<int> order;
  const auto noisy = std::make_shared<NumberedStream>(order, 0);
  const auto light = std::make_shared<NumberedStream>(order, 1);
  SUBCASE("heavy ones on the same connection") {
    for (int i = 0; i < 1000; ++i) round.add({noisy}, 1 << 20);
  }
  SUBCASE("heavy ones of the same client on many connections") {
    for (std::size_t i = 0; i < 1000; ++i) round.add({noisy, 0, i}, 1 << 20);
  }
  SUBCASE("light ones of the same client on another connection") {
    for (int i = 0; i < 1000; ++i) round.add({noisy, 0, 1}, 100);
  }
  SUBCASE("light ones of another client on many connections") {
    for (std::size_t i = 0; i < 1000; ++i) round.add({noisy, 1, i}, 100);
  }
  round.add({light}, 100);
  runtime.run_until_idle();
  CHECK(order.size() == 1001);
  CHECK(std::ranges::find(order, 1) - order.begin() <= 32);
}

TEST_CASE("each cancellation of identical watches names its own compact revision") {
  truss::testing::SimRuntime runtime(1);
  const auto executor = runtime.make_executor("watches");
  truss::api::DrainRound round(*executor);
  truss::mvcc::WatchResponse response;
  response.canceled = true;
  for (const std::int64_t compacted : {5, 9}) {
    response.compact_revision = compacted;
    const truss::api::WatchFrame sent = round.frame_of({}, response);
    const truss::api::WatchFrame expected = truss::api::encode_watch_frame({}, response);
    CHECK(std::string(sent.tail.view()) == std::string(expected.tail.view()));
  }
}
