#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "truss/common/clock.h"

namespace truss {

class Turns;

/// A piece of work, run once.
using Task = absl::AnyInvocable<void()>;

/// Names a timer of one executor; 0 is never used.
enum class TimerId : std::uint64_t { kNone = 0 };

/// A serial queue of tasks. Tasks posted by one thread run in the order posted. In production, the
/// executors share a thread pool (docs/internals/threads.md). In the simulator, they share one
/// thread, and the seed picks the next runnable task.
///
/// Thread: post, post_at, cancel may be called from any thread.
class Executor {
 public:
  virtual ~Executor() = default;
  /// Queues the task. After stop() it is dropped (destroyed unrun).
  virtual void post(Task task) = 0;
  /// Like post(), for short work that others wait for. If this executor is idle, the calling thread
  /// may run the task inline after its own task has ended, which saves a wake-up. is_current() then
  /// holds, and tasks still run one at a time and in order. The task never runs inside this call.
  /// The simulator only queues the task.
  virtual void dispatch(Task task) { post(std::move(task)); }
  /// Runs the task at or soon after `when`.
  virtual TimerId post_at(MonoTime when, Task task) = 0;
  /// Forgets a timer that has not run yet; no effect otherwise.
  virtual void cancel(TimerId id) = 0;
  /// True when called from a task of this executor.
  virtual bool is_current() const = 0;
  /// Waits until the queued tasks have run. Timers and later tasks never run. Idempotent.
  /// Must not be called from a task of this executor.
  virtual void stop() = 0;
  /// Waits for something that tasks (of this executor or others) will bring about: calls `block`,
  /// which returns when it has come. The simulator runs tasks until `done()` instead, since nobody
  /// else would. Use await() of await.h. Not from a task of this executor.
  virtual void wait(const std::function<bool()>& done, const std::function<void()>& block) {
    static_cast<void>(done);
    block();
  }
};

/// kYes: the executor's tasks never block, so pollers and relays can run them inline. kNo: the
/// tasks may block, so only a poller whose event loop has a second poller runs them inline.
enum class Lent : std::uint8_t { kNo, kYes };

/// Makes executors and owns the clock: the only place where a thread starts.
class Runtime {
 public:
  virtual ~Runtime() = default;
  virtual Clock& clock() = 0;
  /// Makes a background executor, whose tasks may block. `name` identifies it in simulations.
  virtual std::unique_ptr<Executor> make_executor(const std::string& name) = 0;
  /// Makes an executor that takes part in inline execution. What a task dispatches may start only
  /// when that task ends, so its tasks must be short and must not wait for what they dispatch.
  virtual std::unique_ptr<Executor> make_relay(const std::string& name, Lent lent) {
    static_cast<void>(lent);
    return make_executor(name);
  }
};

/// A thread pool and the kernel's clock. It must outlive its executors.
class ThreadRuntime final : public Runtime {
 public:
  ThreadRuntime();
  ~ThreadRuntime() override;
  ThreadRuntime(const ThreadRuntime&) = delete;
  ThreadRuntime& operator=(const ThreadRuntime&) = delete;

  Clock& clock() override { return clock_; }
  std::unique_ptr<Executor> make_executor(const std::string& name) override;
  std::unique_ptr<Executor> make_relay(const std::string& name, Lent lent) override;
  /// For event loops that bring their own queue.
  Turns& turns() { return *turns_; }

 private:
  SystemClock clock_;
  std::unique_ptr<Turns> turns_;
};

/// Starts a thread that runs `body` (for event loops that bring their own queue) and joins it in
/// stop() or the destructor.
class Thread {
 public:
  Thread();
  Thread(const std::string& name, Task body);
  Thread(Thread&&) noexcept;
  Thread& operator=(Thread&&) noexcept;
  ~Thread();
  void join();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss
