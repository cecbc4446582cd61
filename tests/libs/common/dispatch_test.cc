#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "truss/common/executor.h"
#include "truss/common/inline_scope.h"

using namespace truss;

namespace {

using namespace std::chrono_literals;

/// Runs `body` as one task of a relay, and what it promised.
void in_turn(ThreadRuntime& runtime, const std::function<void()>& body) {
  const auto relay = runtime.make_relay("relay", Lent::kYes);
  relay->post(body);
  relay->stop();
}

/// Dispatches `work` to an idle executor from a relay, and stops it. Returns whether it ran inline.
bool is_lent(ThreadRuntime& runtime, Executor& executor, const std::function<void()>& work) {
  const auto relay = runtime.make_relay("relay", Lent::kYes);
  std::promise<bool> ran_inline;
  relay->post([&] {
    executor.dispatch([&] {
      work();
      ran_inline.set_value(relay->is_current());
    });
  });
  const bool result = ran_inline.get_future().get();
  executor.stop();
  return result;
}

/// Records its calls in `events`.
struct RecordingTarget final : InlineTarget {
  RecordingTarget(std::vector<std::string>& record, std::string label, bool blocks)
      : events(record), name(std::move(label)), blocking(blocks) {}
  void run_inline() override {
    events.push_back("run " + name);
    if (and_then) and_then();
  }
  void wake() override { events.push_back("wake " + name); }
  bool may_block() const override { return blocking; }

  std::vector<std::string>& events;
  const std::string name;
  const bool blocking;
  std::function<void()> and_then;
};

struct ScopeFixture {
  using Events = std::vector<std::string>;
  std::shared_ptr<RecordingTarget> target(const std::string& name, bool blocks = false) {
    return std::make_shared<RecordingTarget>(events, name, blocks);
  }
  void defer(const std::shared_ptr<InlineTarget>& to) {
    InlineScope::defer_or_wake(runtime.turns(), to);
  }

  Events events;
  ThreadRuntime runtime;
  InlineScope scope{runtime.turns()};
  int runs_left = InlineScope::kMaxRuns;
};

}  // namespace

TEST_CASE("a sleeping executor lends itself to who has turns, as itself") {
  ThreadRuntime runtime;
  const auto executor = runtime.make_relay("idle", Lent::kYes);
  bool was_current = false;
  CHECK(is_lent(runtime, *executor, [&] { was_current = executor->is_current(); }));
  CHECK(was_current);
  CHECK_FALSE(executor->is_current());
  executor->stop();
}

TEST_CASE("what is dispatched runs when the turn ends, never before") {
  ThreadRuntime runtime;
  const auto executor = runtime.make_relay("later", Lent::kYes);
  int early = 0;
  for (int i = 0; i < 50; ++i) {
    std::this_thread::sleep_for(1ms);  // so that it sleeps
    bool turn_over = false;
    in_turn(runtime, [&] {
      executor->dispatch([&, here = std::this_thread::get_id()] {
        if (std::this_thread::get_id() == here && !turn_over) ++early;
      });
      turn_over = true;
    });
    std::promise<void> ran;
    executor->post([&] { ran.set_value(); });
    ran.get_future().wait();
  }
  executor->stop();
  CHECK(early == 0);
}

TEST_CASE("a worker runs neither blocking nor background tasks inline") {
  ThreadRuntime runtime;
  CHECK_FALSE(is_lent(runtime, *runtime.make_relay("disk", Lent::kNo), [] {}));
  CHECK_FALSE(is_lent(runtime, *runtime.make_executor("background"), [] {}));
}

TEST_CASE("a thread without an inline scope wakes a worker") {
  ThreadRuntime runtime;
  const auto executor = runtime.make_relay("woken", Lent::kYes);
  for (int i = 0; i < 200; ++i) {
    std::promise<std::thread::id> ran;
    executor->dispatch([&] { ran.set_value(std::this_thread::get_id()); });
    CHECK(ran.get_future().get() != std::this_thread::get_id());
  }
  executor->stop();
}

TEST_CASE("a busy executor queues what is dispatched, in order") {
  ThreadRuntime runtime;
  const auto executor = runtime.make_relay("busy", Lent::kYes);
  std::promise<void> gate;
  std::vector<int> seen;
  executor->post([wait = gate.get_future().share()] { wait.wait(); });
  executor->post([&] { seen.push_back(1); });
  executor->dispatch([&] { seen.push_back(2); });
  executor->post([&] { seen.push_back(3); });
  CHECK(seen.empty());
  gate.set_value();
  executor->stop();
  CHECK(seen == std::vector{1, 2, 3});
}

TEST_CASE("posted tasks and timers never run inline, nor do the tasks that follow them") {
  ThreadRuntime runtime;
  const auto executor = runtime.make_relay("left", Lent::kYes);
  const auto relay = runtime.make_relay("relay", Lent::kYes);
  std::vector<std::promise<bool>> ran_inline(4);
  const auto note = [&](std::size_t i) { ran_inline[i].set_value(relay->is_current()); };
  relay->post([&] {
    executor->dispatch([&] {
      note(0);
      executor->post([&] { note(1); });
      executor->dispatch([&] { note(2); });
      executor->post_at(runtime.clock().now(), [&] { note(3); });
    });
  });
  for (std::size_t i = 0; i < 4; ++i) CHECK(ran_inline[i].get_future().get() == (i == 0));
  executor->stop();
}

TEST_CASE("guests, posts and timers never run at once, and none is lost") {
  ThreadRuntime runtime;
  const auto executor = runtime.make_relay("mixed", Lent::kYes);
  constexpr int kThreads = 3;
  constexpr int kEach = 3000;
  int ran = 0;  // no lock: one task at a time
  std::atomic<int> timers{0};
  const auto load = [&](int t, int i) {
    if ((i + t) % 3 == 0) {
      executor->post([&] { ++ran; });
    } else {
      executor->dispatch([&] { ++ran; });
    }
    if (i % 50 == 0) executor->post_at(runtime.clock().now(), [&] { timers += ran >= 0; });
    if (i % 20 == 0) std::this_thread::sleep_for(50us);
  };
  std::vector<std::unique_ptr<Executor>> relays;
  for (int t = 0; t < kThreads; ++t) {
    relays.push_back(runtime.make_relay("load", Lent::kYes));
    for (int i = 0; i < kEach; ++i) relays.back()->post([&load, t, i] { load(t, i); });
  }
  for (const auto& relay : relays) relay->stop();
  while (timers < kThreads * kEach / 50) std::this_thread::sleep_for(1ms);
  executor->stop();
  CHECK(ran == kThreads * kEach);
}

TEST_CASE("relays hand work around, each lent by the one before it") {
  ThreadRuntime runtime;
  std::vector<std::unique_ptr<Executor>> ring;
  for (int i = 0; i < 4; ++i) ring.push_back(runtime.make_relay("ring", Lent::kYes));
  constexpr int kHops = 20000;
  std::atomic<int> hops{0};
  std::promise<void> done;
  std::function<void(std::size_t)> hop = [&](std::size_t at) {
    if (++hops == kHops) return done.set_value();
    const std::size_t next = (at + 1) % ring.size();
    ring[next]->dispatch([&, next] { hop(next); });
  };
  ring[0]->post([&] { hop(0); });
  done.get_future().wait();
  for (const auto& executor : ring) executor->stop();
  CHECK(hops == kHops);
}

TEST_CASE("a stopped executor drops what is dispatched, and a promise may outlive it") {
  ThreadRuntime runtime;
  auto executor = runtime.make_relay("stopped", Lent::kYes);
  std::this_thread::sleep_for(5ms);
  bool ran = false;
  bool ran_late = false;
  in_turn(runtime, [&] {
    executor->dispatch([&] { ran = true; });
    executor->stop();
    executor->dispatch([&] { ran_late = true; });
    executor.reset();
  });
  CHECK(ran);
  CHECK_FALSE(ran_late);
}

TEST_CASE_FIXTURE(ScopeFixture, "a scope runs each target once, and the targets that those add") {
  const auto first = target("first");
  first->and_then = [&] { defer(target("second")); };
  scope.open();
  defer(first);
  defer(first);
  CHECK(events.empty());
  CHECK(scope.run_pending(runs_left));
  CHECK_FALSE(scope.run_pending(runs_left));
  CHECK(events == Events{"run first", "run second"});
  CHECK(runs_left == InlineScope::kMaxRuns - 2);
}

TEST_CASE_FIXTURE(ScopeFixture, "a scope wakes the targets that it does not run") {
  defer(target("early"));
  scope.open();
  defer(target("disk", true));
  defer(target("first"));
  defer(target("beyond the limit"));
  runs_left = 1;
  CHECK(scope.run_pending(runs_left));
  defer(target("pending"));
  scope.close();
  defer(target("late"));
  CHECK(events == Events{"wake early", "wake disk", "run first", "wake beyond the limit",
                         "wake pending", "wake late"});
}

TEST_CASE_FIXTURE(ScopeFixture, "no target is pending while a thread runs blocking work") {
  scope.open(true);
  defer(target("wal", true));
  scope.run_pending(runs_left);
  defer(target("raft"));  // The turn has used all its rounds, so run_pending() does not follow.
  defer(target("apply", true));
  scope.run_blocking();
  CHECK(events == Events{"run raft", "wake apply", "run wal"});
}

TEST_CASE_FIXTURE(ScopeFixture, "each thread has its own scope, whose slot is reused") {
  scope.open();
  for (int i = 0; i < 600; ++i) {
    Thread("other", [&] {
      defer(target("unscoped"));
      InlineScope other(runtime.turns());
      other.open();
      defer(target("scoped"));
      int one = 1;
      other.run_pending(one);
    }).join();
    CHECK(std::exchange(events, {}) == Events{"wake unscoped", "run scoped"});
  }
  CHECK_FALSE(scope.run_pending(runs_left));
}
