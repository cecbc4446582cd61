// The workers take reads from `queue_`. One worker suffices until the queue is long (its first read
// has waited for `patience`) or a worker is stalled (its wake-up or its read has taken `patience`).
// attend_to_queue() then wakes more workers. A read that takes `patience` longer than its
// `allowance` has probably waited for the disk. record_duration() then makes expects_stalls() true
// for the next kReadsAfterStall reads.

#include "admission/read_pool.h"

#include <algorithm>
#include <utility>

namespace truss::api {

ReadPool::ReadPool(Runtime& runtime, const std::string& name, Options options)
    : clock_(runtime.clock()), options_(options), workers_(options.threads) {
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    const std::string own = i + 1 == workers_.size() ? name : name + "-" + std::to_string(i);
    workers_[i].executor = options.patience > Duration::zero() ? runtime.make_relay(own, Lent::kNo)
                                                               : runtime.make_executor(own);
  }
}

void ReadPool::add(Task read, Duration cost) {
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  const MonoTime now = clock_.now();
  const bool detects_stalls = options_.patience > Duration::zero();
  queue_.push_back({std::move(read), now, detects_stalls ? 2 * cost : Duration{}});
  queued_.store(queue_.size(), std::memory_order_relaxed);
  if (active_ > 0) return attend_to_queue(now);
  activate(workers_.front(), now);
  lock.unlock();
  dispatch(workers_.front());
}

void ReadPool::activate(Worker& worker, MonoTime now) {
  worker.state = Worker::State::kWoken;
  worker.since = now;
  ++active_;
}

void ReadPool::dispatch(Worker& worker) {
  worker.executor->dispatch([this, &worker] { run(worker); });
}

/// Wakes idle workers. In addition to the stalled workers, the pool wants one that makes progress,
/// or one per CPU if the queue is long. It also wants at least one for each stalled worker, so the
/// number of workers doubles while the disk is the bottleneck.
void ReadPool::attend_to_queue(MonoTime now) {
  std::size_t stalled = 0;
  for (const Worker& worker : workers_) {
    if (worker.state == Worker::State::kIdle || now - worker.since < options_.patience) continue;
    ++stalled;
    if (worker.state == Worker::State::kReading)
      record_duration(now - worker.since - worker.allowance);
  }
  const bool is_long = now - queue_.front().since >= options_.patience;
  const std::size_t progressing = std::max(stalled, is_long ? options_.cpus : 1);
  const std::size_t wanted = stalled + std::min(progressing, queue_.size());
  for (auto worker = workers_.begin(); active_ < wanted && worker != workers_.end(); ++worker) {
    if (worker->state != Worker::State::kIdle) continue;
    activate(*worker, now);
    dispatch(*worker);
  }
  if (options_.timers != nullptr && active_ < workers_.size()) schedule_check(now);
}

void ReadPool::schedule_check(MonoTime now) {
  const MonoTime when = now + (expects_stalls() ? options_.patience : kCalmCheckInterval);
  if (when >= check_at_) return;
  check_at_ = when;
  options_.timers->post_at(when, [this] { check(); });
}

void ReadPool::check() {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  if (now >= check_at_) check_at_ = MonoTime::max();
  if (!queue_.empty() && !stopping_) attend_to_queue(now);
}

/// Runs the reads that are queued when this task starts. Their responses may be sent only when the
/// task ends, so it leaves later arrivals to another task, and runs a single read while stalls are
/// expected.
void ReadPool::run(Worker& worker) {
  std::unique_lock lock(mutex_);
  MonoTime now = clock_.now();
  for (std::size_t left = queue_.size(); !queue_.empty();) {
    Task read = std::move(queue_.front().read);
    worker.allowance = queue_.front().allowance;
    queue_.pop_front();
    queued_.store(queue_.size(), std::memory_order_relaxed);
    worker.state = Worker::State::kReading;
    worker.since = now;
    lock.unlock();
    std::exchange(read, nullptr)();
    lock.lock();
    now = clock_.now();
    if (expects_stalls()) stalls_expected_.fetch_sub(1, std::memory_order_relaxed);
    record_duration(now - worker.since - worker.allowance);
    if (!stopping_ && (--left == 0 || expects_stalls())) break;
  }
  worker.state = Worker::State::kIdle;
  --active_;
  if (!queue_.empty()) attend_to_queue(now);
}

void ReadPool::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  for (const Worker& worker : workers_) worker.executor->stop();
  // An executor that stopped before its task arrived leaves reads behind. They may hold parts of
  // the caller, so they must not wait for the destructor.
  std::deque<Waiting> dropped;
  const std::lock_guard lock(mutex_);
  dropped.swap(queue_);
}

}  // namespace truss::api
