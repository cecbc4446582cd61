#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "scheduler.h"

namespace truss::simulator {

/// A member's thread that can be slow or stuck, because of its disk or because the process is
/// paused. A slow thread waits once, and then runs all the tasks that have arrived.
class StallingExecutor final : public Executor {
 public:
  /// Returns how long the thread waits before its next tasks, or nullopt while it is stuck.
  using Delay = std::function<std::optional<Duration>()>;

  StallingExecutor(Scheduler& scheduler, std::unique_ptr<Executor> inner, Delay delay)
      : scheduler_(scheduler), inner_(std::move(inner)), delay_(std::move(delay)) {}

  void post(Task task) override;
  TimerId post_at(MonoTime when, Task task) override;
  void cancel(TimerId id) override;
  bool is_current() const override { return inner_->is_current(); }
  void stop() override;
  void wait(const std::function<bool()>& done, const std::function<void()>& block) override;

 private:
  void schedule();
  void run_next();

  Scheduler& scheduler_;
  const std::unique_ptr<Executor> inner_;
  const Delay delay_;
  std::deque<Task> queue_;
  std::map<TimerId, Task> timers_;
  std::uint64_t last_timer_ = 0;
  std::size_t batch_ = 0;  ///< the tasks that can still run without another delay
  bool scheduled_ = false;
  bool stopped_ = false;
};

}  // namespace truss::simulator
