#pragma once

#include <atomic>
#include <condition_variable>
#include <list>
#include <memory>
#include <mutex>
#include <vector>

#include "truss/common/executor.h"
#include "truss/common/forks.h"
#include "truss/common/inline_scope.h"

namespace truss {

/// The worker threads that the executors of a ThreadRuntime share. Each executor's queue is one
/// Job, which it schedules for when its next task or timer is due. The pool grows on demand and
/// shrinks when it is idle. See docs/internals/threads.md.
///
/// States of a worker: it is running a job, or it is idle and sleeps until its deadline or a
/// notification, or it has exited because the pool had workers to spare.
///
/// Invariants:
/// - While a job is scheduled, an idle worker wakes up no later than the earliest job is due. If no
///   worker is idle, the pool starts one. A job that blocks therefore delays no other job. If the
///   system refuses another thread, due jobs wait in the order in which they were scheduled.
/// - After start(), the pool has at least kMinWorkers workers. Beyond those, it needs at most one
///   worker for each job, plus one.
/// - A job is scheduled at most once at a time. It may be scheduled while it runs, so it must guard
///   against concurrent calls of run().
///
/// Executor: none; any thread may call this class. Jobs run without the pool's lock.
class ThreadPool {
 public:
  static constexpr MonoTime kNow = MonoTime::min();
  static constexpr MonoTime kNever = MonoTime::max();
  /// The pool never shrinks below this size, so the process keeps working if it later reaches its
  /// pids limit.
  static constexpr std::size_t kMinWorkers = 4;
  /// Further workers exit when the pool has had workers to spare for this long.
  static constexpr Duration kShrinkDelay = std::chrono::seconds(5);

  class Job {
   public:
    virtual ~Job() = default;
    /// Runs on a worker, and receives that worker's InlineScope. Returns the time at which the job
    /// must run again, or kNever.
    virtual MonoTime run(InlineScope& scope) = 0;
  };

  ThreadPool(Clock& clock, Turns& threads) : clock_(clock), threads_(threads) {}
  /// Waits for the running jobs, and drops the others.
  ~ThreadPool();

  /// Starts workers until there are kMinWorkers. Ends the process if that fails.
  void start();
  /// Returns whether the workers belong to a process from which this one was forked.
  bool is_inherited() const { return owner_ != 0 && is_fork_of(owner_); }
  /// Runs `job` at `when`, unless it has been destroyed by then. If the job is already scheduled,
  /// it runs once, at the earlier time.
  void schedule(std::weak_ptr<Job> job, MonoTime when);

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Entry {
    std::weak_ptr<Job> job;
    MonoTime when;
  };
  struct Worker {
    std::condition_variable wake;
    MonoTime deadline = kNow;  ///< when this worker, if idle, next looks for a job
    bool exited = false;
    Thread thread;
  };

  void add_entry(std::weak_ptr<Job> job, MonoTime when);
  void wake_worker_and_unlock(Lock& lock);
  Worker* choose_worker();
  bool add_worker();
  void work(Worker& self);
  bool run_due_job(Lock& lock, InlineScope& scope, MonoTime now);
  void sleep(Lock& lock, Worker& self);

  Clock& clock_;
  Turns& threads_;
  std::atomic<pid_t> owner_ = 0;  ///< the process that has started the workers

  std::mutex mutex_;  ///< guards the members below
  std::vector<Entry> entries_;
  /// An exited worker's element is reused, not erased, so it can be notified without the lock.
  std::list<Worker> workers_;
  std::vector<Worker*> idle_;  ///< the most recently used worker is last
  std::size_t live_workers_ = 0;
  MonoTime last_shortage_;  ///< when a job last started and left at most one worker idle
  bool stopping_ = false;
};

}  // namespace truss
