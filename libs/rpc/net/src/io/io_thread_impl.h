#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <asio/executor_work_guard.hpp>
#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "io/loop_executor.h"
#include "io/mailbox.h"
#include "io/standby.h"
#include "truss/common/executor.h"
#include "truss/common/inline_scope.h"
#include "truss/net/io_thread.h"
#include "truss/net/resolver.h"

namespace truss::net {

/// Decides whether an event loop is saturated, which means that its turns have recently taken more
/// than a fifth of the time.
class LoadMeter {
 public:
  void record_turn(MonoTime start, MonoTime end) {
    if (start - period_start_ > kPeriod) {
      period_start_ = start;
      busy_time_ = {};
    }
    // One long turn is no saturation. The thread may only have waited for a CPU.
    busy_time_ += std::min(end - start, kSaturatedTime / 4);
    if (busy_time_ > kSaturatedTime) saturated_until_ = end + kHoldTime;
  }
  MonoTime saturated_until() const { return saturated_until_; }

 private:
  static constexpr Duration kPeriod = std::chrono::milliseconds(20);
  static constexpr Duration kSaturatedTime = kPeriod / 5;
  static constexpr Duration kHoldTime = std::chrono::milliseconds(100);

  MonoTime period_start_;
  Duration busy_time_{};  ///< since `period_start_`
  MonoTime saturated_until_;
};

/// An object, such as a connection, whose output is written at the end of the loop's iteration.
class Flushable {
 public:
  virtual ~Flushable() = default;
  virtual void flush() = 0;
};

/// The event loop behind IoThread. It owns an asio::io_context, the queued commands and tasks, the
/// timers, and the list of connections that have output. One iteration, called a turn, handles the
/// socket events that are ready, runs the queued work, and then flushes those connections.
/// Responses that become ready together therefore share a write.
///
/// States:
/// - Idle: the active thread waits in the io_context. The loop has up to two threads of its own,
///   and the active one is the only one that runs the io_context.
/// - In a turn: the active thread runs the loop.
/// - In an inline run: another thread runs the work that it has dispatched, and flushes the output.
///   It leaves input and timers to the active thread.
/// - Stopped: the loop drops all new work. The handle of a call can keep this object alive after
///   its IoThread is destroyed.
///
/// Invariants:
/// - At most one thread, the runner, runs the loop at a time. Connections therefore need no lock.
/// - Queued work always has a thread that will run it. That thread is the runner, the active thread
///   after a wake-up, or a thread that has noted the loop in its InlineScope for an inline run.
/// - The active thread runs another executor's blocking work only between turns, and only while a
///   second thread stands by to take over the sockets. See Standby.
///
/// Executor: the loop is an executor itself, and its tasks must not block. The groups below state
/// which threads may call each function. See docs/internals/threads.md.
class IoThread::Impl final : public Mailbox,
                             public InlineTarget,
                             public std::enable_shared_from_this<Impl> {
 public:
  Impl(const std::string& name, Clock& clock, Turns* threads);

  // Any thread may call these functions.
  void push(Command command) override;
  void post(Task task);
  void dispatch(Task task);
  /// Like post(), but queues the task with the socket events, so that it never prolongs a running
  /// turn.
  void post_as_event(Task task);
  TimerId post_at(MonoTime when, Task task);
  void cancel(TimerId id);
  bool is_current() const {
    return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
  void stop();
  /// Waits for the loop's threads to exit. Call it after stop(), when one of them may still be
  /// running another executor's task.
  void join_threads();
  void run_inline() override;
  void wake() override { wake_thread(Lock(mutex_)); }
  LoopExecutor executor() { return LoopExecutor(*this); }
  /// Returns the DNS resolver, which stops when the loop stops.
  Resolver& resolver() { return resolver_; }

  // Only the runner may call these functions.
  Clock& clock() { return clock_; }
  /// Flushes `target` before the end of this turn, and keeps it alive until then.
  void flush_later(std::shared_ptr<Flushable> target) { dirty_.push_back(std::move(target)); }
  /// Scratch space for one read or one write, valid within one handler.
  std::span<char> read_buffer() { return {read_buffer_.get(), kReadBufferBytes}; }
  std::string& write_buffer() { return write_buffer_; }

 private:
  friend class LoopExecutor;
  using Lock = std::unique_lock<std::mutex>;
  static constexpr std::size_t kReadBufferBytes = 256u << 10;

  // These functions require `mutex_`.
  bool is_running() const { return runner_.load(std::memory_order_relaxed) != std::thread::id(); }
  bool has_work() const { return !commands_.empty() || !tasks_.empty() || !handlers_.empty(); }
  void announce_dispatch(Lock lock);
  void wake_thread(Lock lock);
  void release(Lock lock);
  void arm_wakeup_timer(MonoTime now);

  void add_handler(Task handler);
  bool run_queued();
  void run_timers();
  void flush_dirty();

  // io_turns.cc
  void serve();
  void collect_events(std::size_t limit);
  void run_turn(InlineScope* scope);
  std::size_t run_handlers();
  void add_late_events(std::size_t handled);
  void finish_turn(InlineScope* scope, MonoTime start);
  bool run_blocking_work(InlineScope& scope);
  void start_standby();

  const std::string name_;
  Clock& clock_;
  Turns* const threads_;  ///< the runtime's threads; null disables inline runs
  Resolver resolver_;
  asio::io_context context_{1};
  const asio::executor_work_guard<asio::io_context::executor_type> work_{context_.get_executor()};
  std::vector<std::shared_ptr<Flushable>> dirty_;
  std::vector<std::shared_ptr<Flushable>> flushing_;
  /// The buffer is not initialized, so the pages that no read has used take no memory.
  const std::unique_ptr<char[]> read_buffer_ =
      std::make_unique_for_overwrite<char[]>(kReadBufferBytes);
  std::string write_buffer_;
  std::vector<Command> running_commands_;
  std::vector<Task> running_tasks_;
  std::vector<Task> running_handlers_;
  Standby standby_;
  bool wanted_standby_ = false;  ///< start_standby() was called; accessed only by the active thread

  std::mutex mutex_;                       ///< guards the members below
  std::atomic<std::thread::id> runner_{};  ///< is_current() reads it without the lock
  std::vector<Command> commands_;
  std::vector<Task> tasks_;
  std::vector<Task> handlers_;  ///< the handlers of completed Asio operations
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers_;
  absl::flat_hash_map<std::uint64_t, MonoTime> timer_times_;
  std::uint64_t last_timer_ = 0;
  LoopTimer wakeup_timer_{executor()};  ///< expires no later than the first of `timers_`
  MonoTime wakeup_at_ = MonoTime::max();
  LoadMeter load_;
  bool woken_ = false;      ///< a wake-up of the loop's thread is pending
  bool last_turn_ = false;  ///< the loop is stopping, and no further turn starts
  bool stopped_ = false;    ///< new work is dropped
  std::condition_variable last_turn_ended_;

  Thread second_thread_;  ///< the first thread starts it when blocking work appears
  Thread first_thread_;
};

}  // namespace truss::net
