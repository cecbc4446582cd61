#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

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

#include "io/load_meter.h"
#include "io/loop_executor.h"
#include "io/mailbox.h"
#include "io/standby.h"
#include "truss/common/executor.h"
#include "truss/common/inline_scope.h"
#include "truss/net/io_thread.h"
#include "truss/net/resolver.h"

namespace truss::net {

/// Something that wants to write at the end of the turn.
class Flushable {
 public:
  virtual ~Flushable() = default;
  virtual void flush() = 0;
};

/// The event loop behind IoThread: an asio::io_context, the mailbox, timed tasks, and the list of
/// connections to flush. Handles of calls can keep it alive after its IoThread. It then drops all
/// new work.
///
/// At most one thread, the runner, runs the loop at a time. The runner is the loop's active thread,
/// which alone runs the io_context, or another thread that runs dispatched work inline.
///
/// Invariant: queued work always has a thread that will look at it. That thread is the runner, the
/// active thread after a wake-up, or a thread on whose InlineScope the loop is pending.
class IoThread::Impl final : public Mailbox,
                             public InlineTarget,
                             public std::enable_shared_from_this<Impl> {
 public:
  Impl(const std::string& name, Clock& clock, Turns* threads);

  // Any thread.
  void push(Command command) override;
  void post(Task task);
  void dispatch(Task task);
  /// Like post(), but never extends a running turn's rounds. The task queues with socket events.
  void post_as_event(Task task);
  TimerId post_at(MonoTime when, Task task);
  void cancel(TimerId id);
  bool is_current() const {
    return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
  void stop();
  /// After stop(). A thread may still be running another executor's task until then.
  void join_threads();
  void run_inline() override;
  void wake() override { wake_thread(Lock(mutex_)); }
  LoopExecutor executor() { return LoopExecutor(*this); }
  /// Stops with the loop.
  Resolver& resolver() { return resolver_; }

  // The runner only.
  Clock& clock() { return clock_; }
  /// Flushes `target` at the end of this turn; it must live until then.
  void flush_later(std::shared_ptr<Flushable> target) { dirty_.push_back(std::move(target)); }
  /// Scratch space for one read or one write, valid within one handler.
  std::span<char> read_buffer() { return {read_buffer_.get(), kReadBufferBytes}; }
  std::string& write_buffer() { return write_buffer_; }

 private:
  friend class LoopExecutor;
  using Lock = std::unique_lock<std::mutex>;
  static constexpr std::size_t kReadBufferBytes = 256u << 10;

  // These need the lock.
  bool is_running() const { return runner_.load(std::memory_order_relaxed) != std::thread::id(); }
  bool has_work() const { return !commands_.empty() || !tasks_.empty() || !handlers_.empty(); }
  void announce_dispatch(Lock lock);
  void wake_thread(Lock lock);
  void release(Lock lock);
  void set_alarm(MonoTime now);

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
  Turns* const threads_;  ///< null: the loop takes no part in inline execution
  Resolver resolver_;
  asio::io_context context_{1};
  const asio::executor_work_guard<asio::io_context::executor_type> work_{context_.get_executor()};
  std::vector<std::shared_ptr<Flushable>> dirty_;
  std::vector<std::shared_ptr<Flushable>> flushing_;
  /// Not filled: what no read has reached takes no memory.
  const std::unique_ptr<char[]> read_buffer_ =
      std::make_unique_for_overwrite<char[]>(kReadBufferBytes);
  std::string write_buffer_;
  std::vector<Command> running_commands_;
  std::vector<Task> running_tasks_;
  std::vector<Task> running_handlers_;
  Standby standby_;
  bool wanted_standby_ = false;  ///< accessed only by the active thread

  std::mutex mutex_;                       ///< guards the members below
  std::atomic<std::thread::id> runner_{};  ///< is_current() reads it without the lock
  std::vector<Command> commands_;
  std::vector<Task> tasks_;
  std::vector<Task> handlers_;  ///< of completed Asio operations
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers_;
  absl::flat_hash_map<std::uint64_t, MonoTime> timer_times_;
  std::uint64_t last_timer_ = 0;
  LoopTimer alarm_{executor()};  ///< expires no later than the first of `timers_`
  MonoTime alarm_at_ = MonoTime::max();
  LoadMeter load_;
  bool woken_ = false;
  bool last_turn_ = false;  ///< no thread becomes the runner any more
  bool stopped_ = false;    ///< new work is dropped
  std::condition_variable last_turn_ended_;

  Thread second_thread_;  ///< the first thread starts it when blocking work appears
  Thread first_thread_;
};

}  // namespace truss::net
