// `entries_` holds the scheduled jobs and their due times. An idle worker sleeps until its
// `deadline`, which is set to kNow to wake it. The pool starts a worker when a job is scheduled and
// none is idle. Workers beyond kMinWorkers exit kShrinkDelay after `last_shortage_`, the last time
// that a starting job left at most one worker idle.

#include "thread_pool.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "truss/common/check.h"

namespace truss {

ThreadPool::~ThreadPool() {
  {
    const Lock lock(mutex_);
    stopping_ = true;
  }
  for (Worker& worker : workers_) worker.wake.notify_one();
  for (Worker& worker : workers_) worker.thread.join();
}

void ThreadPool::start() {
  const Lock lock(mutex_);
  if (owner_ == 0) owner_ = ::getpid();
  while (live_workers_ < kMinWorkers) {
    const bool started = add_worker();
    TRUSS_CHECK(started, "cannot start a thread; raise the pids limit or ulimit -u");
  }
}

void ThreadPool::schedule(std::weak_ptr<Job> job, MonoTime when) {
  Lock lock(mutex_);
  add_entry(std::move(job), when);
  wake_worker_and_unlock(lock);
}

void ThreadPool::add_entry(std::weak_ptr<Job> job, MonoTime when) {
  const auto known = std::ranges::find_if(entries_, [&](const Entry& entry) {
    return !entry.job.owner_before(job) && !job.owner_before(entry.job);
  });
  if (known == entries_.end()) return entries_.push_back({std::move(job), when});
  known->when = std::min(known->when, when);
}

/// Ensures that a worker wakes up for the earliest job. The notification follows the unlock,
/// because the worker needs the lock.
void ThreadPool::wake_worker_and_unlock(Lock& lock) {
  Worker* const worker = choose_worker();
  if (worker != nullptr) worker->deadline = kNow;
  lock.unlock();
  if (worker != nullptr) worker->wake.notify_one();
}

/// Returns the sleeping worker that must wake up, or null. Starts a worker if none is idle.
ThreadPool::Worker* ThreadPool::choose_worker() {
  if (entries_.empty() || stopping_) return nullptr;
  if (idle_.empty()) {
    (void)add_worker();  // After a failure, the next job tries again.
    return nullptr;
  }
  const MonoTime first = std::ranges::min_element(entries_, {}, &Entry::when)->when;
  // Each job that is due now needs its own worker. A worker is punctual if it wakes up in time
  // anyway.
  const auto needed = std::max<std::ptrdiff_t>(1, std::ranges::count(entries_, kNow, &Entry::when));
  const auto punctual = [first](const Worker* worker) { return worker->deadline <= first; };
  if (std::ranges::count_if(idle_, punctual) >= needed) return nullptr;
  // The most recently used worker has the warmest cache. But the worker with the earliest deadline
  // is the last choice, because it would have to wake another one to wait in its place.
  Worker* earliest = nullptr;
  for (Worker* const worker : idle_) {
    if (punctual(worker)) continue;
    if (earliest == nullptr || worker->deadline < earliest->deadline) earliest = worker;
  }
  const auto most_recent = std::find_if(idle_.rbegin(), idle_.rend(), [&](const Worker* worker) {
    return !punctual(worker) && worker != earliest;
  });
  return most_recent != idle_.rend() ? *most_recent : earliest;
}

/// Returns false if the system refuses the thread.
bool ThreadPool::add_worker() {
  const auto unused = std::ranges::find(workers_, true, &Worker::exited);
  Worker& worker = unused != workers_.end() ? *unused : workers_.emplace_back();
  try {
    worker.thread = Thread("worker", [this, &worker] { work(worker); });
  } catch (const std::system_error&) {
    worker.exited = true;
    return false;
  }
  worker.exited = false;
  worker.deadline = kNow;
  idle_.push_back(&worker);
  ++live_workers_;
  return true;
}

void ThreadPool::work(Worker& self) {
  InlineScope scope(threads_);
  Lock lock(mutex_);
  std::erase(idle_, &self);
  while (!stopping_) {
    const MonoTime now = clock_.now();
    if (run_due_job(lock, scope, now)) continue;
    const bool surplus = live_workers_ > kMinWorkers && now >= last_shortage_ + kShrinkDelay;
    if (surplus && !idle_.empty()) break;
    if (surplus) last_shortage_ = now;  // The last idle worker must stay for the timers.
    sleep(lock, self);
  }
  --live_workers_;
  self.exited = true;
  wake_worker_and_unlock(lock);
}

/// Runs one job without the lock. Returns false if no job is due.
bool ThreadPool::run_due_job(Lock& lock, InlineScope& scope, MonoTime now) {
  const auto due = std::ranges::find_if(entries_, [now](const Entry& e) { return e.when <= now; });
  if (due == entries_.end()) return false;
  std::weak_ptr<Job> job = std::move(due->job);
  entries_.erase(due);
  if (idle_.size() <= 1) last_shortage_ = now;
  wake_worker_and_unlock(lock);
  MonoTime next = kNever;
  if (const auto alive = job.lock()) next = alive->run(scope);
  lock.lock();
  if (next != kNever) add_entry(std::move(job), next);
  return true;
}

/// Each idle worker waits for a different timer. When the first timer is due, another worker then
/// already waits for the second one, so a timer costs only one wake-up.
void ThreadPool::sleep(Lock& lock, Worker& self) {
  self.deadline = live_workers_ > kMinWorkers ? last_shortage_ + kShrinkDelay : kNever;
  for (const Entry& entry : entries_) {
    const bool awaited = std::ranges::count(idle_, entry.when, &Worker::deadline) > 0;
    if (!awaited) self.deadline = std::min(self.deadline, entry.when);
  }
  idle_.push_back(&self);
  const MonoTime until = self.deadline;
  const auto woken = [&] { return self.deadline == kNow || stopping_; };
  if (until == kNever) {
    self.wake.wait(lock, woken);
  } else {
    self.wake.wait_until(lock, until, woken);
  }
  std::erase(idle_, &self);
}

}  // namespace truss
