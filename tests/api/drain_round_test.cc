#include "services/drain_round.h"

#include <doctest/doctest.h>

#include <future>

namespace {

struct DrainedStream final : truss::api::DrainRound::Stream {
  void drain() override { drained.set_value(); }
  std::promise<void> drained;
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
      round.add(stream, 1 << 20);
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
