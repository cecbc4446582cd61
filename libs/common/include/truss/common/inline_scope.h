#pragma once

#include <memory>
#include <vector>

/// Inline execution: a thread that dispatches a task to an idle executor runs that task itself
/// afterwards, which saves a wake-up. See docs/internals/threads.md.
namespace truss {

/// The threads of a runtime: its pool, and the InlineScope of each thread.
class Turns;

/// An executor whose dispatched tasks can run on other threads.
class InlineTarget {
 public:
  virtual ~InlineTarget() = default;
  /// Runs queued tasks on the calling thread if the executor is still idle, and wakes a thread for
  /// any tasks that remain. Thread: any that holds no lock.
  virtual void run_inline() = 0;
  /// Wakes a thread for the queued tasks, if there are any. Thread: any.
  virtual void wake() = 0;
  /// Whether the tasks may wait for a disk.
  virtual bool may_block() const { return false; }
};

/// The executors to which one thread has dispatched tasks without waking them. These are the
/// pending targets. The scope runs or wakes each of them before its thread sleeps or blocks.
///
/// Thread: the one that constructs it.
class InlineScope {
 public:
  /// One task or event loop iteration runs at most this many targets, so that its own executor
  /// makes progress.
  static constexpr int kMaxRuns = 16;

  /// Registers the calling thread with the runtime.
  explicit InlineScope(Turns& threads);
  ~InlineScope();
  InlineScope(const InlineScope&) = delete;
  InlineScope& operator=(const InlineScope&) = delete;

  /// Adds `target` to the calling thread's open scope. If the thread has none, wakes `target`.
  static void defer_or_wake(Turns& threads, const std::shared_ptr<InlineTarget>& target);

  /// Starts to collect targets. With `may_block`, one target that may block is reserved for
  /// run_blocking(). All other such targets are woken.
  void open(bool may_block = false);
  /// Runs the pending targets, including those that they add, and wakes those beyond `runs_left`.
  /// Returns false if none was pending.
  bool run_pending(int& runs_left);
  bool has_blocking_work() const { return blocking_ != nullptr; }
  /// Runs the reserved target and the work that follows from it. The thread must not be running
  /// any executor.
  void run_blocking();
  /// Stops collecting, and wakes the targets that have not run.
  void close();

 private:
  Turns& threads_;
  bool open_ = false;
  bool may_block_ = false;
  std::shared_ptr<InlineTarget> blocking_;
  std::vector<std::shared_ptr<InlineTarget>> pending_;
};

}  // namespace truss
