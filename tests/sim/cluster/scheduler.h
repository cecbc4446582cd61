#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "truss/common/testing/sim_runtime.h"

namespace truss::simulator {

using namespace std::chrono_literals;

/// A simulated thread that may block: a client, an administrator or a member's main thread.
/// Destroying a fiber unwinds its stack. A fiber must not destroy itself.
class Fiber {
 public:
  virtual ~Fiber() = default;
};

/// Runs the tasks of all members, and the fibers between those tasks, on one thread in simulated
/// time. The order depends only on the seed.
class Scheduler {
 public:
  using Condition = std::function<bool()>;
  static constexpr Duration kForever = std::chrono::hours(1000);

  explicit Scheduler(std::uint64_t seed) : world_(seed) {}

  testing::SimRuntime& world() { return world_; }
  MonoTime now() { return world_.clock().now(); }

  [[nodiscard]] std::unique_ptr<Fiber> spawn(std::function<void()> body);
  /// Runs tasks and fibers until `done` holds. Must not be called from a fiber.
  void run(const Condition& done);

  bool in_fiber() const { return current_ != nullptr; }
  /// Blocks the calling fiber until `condition` holds, and returns false if `limit` passes first.
  /// The condition is evaluated after every task, so it must be cheap.
  bool wait(const Condition& condition, Duration limit = kForever);
  void sleep(Duration time) { wait(nullptr, time); }
  /// Like wait(), but evaluates the condition on the calling fiber, ten times per second.
  bool poll(const Condition& condition, Duration limit = kForever);

 private:
  class Context;

  bool resume_ready_fibers();

  testing::SimRuntime world_;
  std::vector<Context*> fibers_;  ///< null where a fiber has ended
  Context* current_ = nullptr;
};

}  // namespace truss::simulator
