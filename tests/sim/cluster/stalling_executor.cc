#include "stalling_executor.h"

#include <utility>

namespace truss::simulator {
namespace {

constexpr Duration kStuckPollInterval = 50ms;

}  // namespace

void StallingExecutor::post(Task task) {
  if (stopped_) return inner_->post(std::move(task));
  queue_.push_back(std::move(task));
  schedule();
}

TimerId StallingExecutor::post_at(MonoTime when, Task task) {
  const TimerId id{++last_timer_};
  if (stopped_) return id;
  timers_.emplace(id, std::move(task));
  inner_->post_at(when, [this, id] {
    if (!timers_.contains(id)) return;
    post([this, id] {
      if (auto timer = timers_.extract(id)) timer.mapped()();
    });
  });
  return id;
}

void StallingExecutor::cancel(TimerId id) { const auto dropped = timers_.extract(id); }

void StallingExecutor::schedule() {
  if (queue_.empty() || std::exchange(scheduled_, true)) return;
  const Duration delay = batch_ > 0 ? Duration() : delay_().value_or(kStuckPollInterval);
  if (delay == Duration()) return inner_->post([this] { run_next(); });
  inner_->post_at(scheduler_.now() + delay, [this] { run_next(); });
}

void StallingExecutor::run_next() {
  scheduled_ = false;
  if (queue_.empty()) return;
  if (!delay_()) {
    batch_ = 0;
    return schedule();
  }
  batch_ = (batch_ > 0 ? batch_ : queue_.size()) - 1;
  Task task = std::move(queue_.front());
  queue_.pop_front();
  schedule();
  task();
}

void StallingExecutor::stop() {
  stopped_ = true;
  const auto dropped = std::exchange(timers_, {});
  for (Task& task : std::exchange(queue_, {})) inner_->post(std::move(task));
  inner_->stop();
}

void StallingExecutor::wait(const std::function<bool()>& done, const std::function<void()>& block) {
  if (!scheduler_.in_fiber()) return inner_->wait(done, block);
  scheduler_.wait([&] { return done(); });
}

}  // namespace truss::simulator
