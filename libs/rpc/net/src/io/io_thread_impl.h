#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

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
#include "io/mailbox.h"
#include "io/socket_set.h"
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

/// The event loop behind IoThread: the sockets, the mailbox, timers, and the list of connections to
/// flush. Handles of calls can keep it alive after its IoThread. It then drops all new work.
///
/// At most one thread, the runner, runs the loop at a time. The runner is one of the loop's
/// pollers, or another thread that runs dispatched work inline.
///
/// Invariant: queued work always has a thread that will look at it. That thread is the runner, a
/// poller that has been woken, or a thread on whose InlineScope the loop is pending.
class IoThread::Impl final : public Mailbox,
                             public InlineTarget,
                             public std::enable_shared_from_this<Impl> {
 public:
  Impl(const std::string& name, Clock& clock, Turns* threads);

  // Any thread.
  void push(Command command) override;
  void post(Task task);
  void dispatch(Task task);
  TimerId post_at(MonoTime when, Task task);
  void cancel(TimerId id);
  bool is_current() const {
    return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }
  void stop();
  /// After stop(). A poller may still be running another executor's task until then.
  void join_pollers();
  void run_inline() override;
  void wake() override { wake_poller(Lock(mutex_)); }
  /// Stops with the loop.
  Resolver& resolver() { return resolver_; }

  // The runner only.
  Clock& clock() { return clock_; }
  SocketSet& sockets() { return sockets_; }
  /// Flushes `target` at the end of this turn; it must live until then.
  void flush_later(std::shared_ptr<Flushable> target) { dirty_.push_back(std::move(target)); }
  /// Scratch space for one read or one write, valid within one handler.
  std::span<char> read_buffer() { return {read_buffer_.get(), kReadBufferBytes}; }
  std::string& write_buffer() { return write_buffer_; }

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Events = std::span<const SocketSet::Event>;
  static constexpr std::size_t kReadBufferBytes = 256u << 10;

  // These need the lock.
  bool is_running() const { return runner_.load(std::memory_order_relaxed) != std::thread::id(); }
  bool has_work() const { return !commands_.empty() || !tasks_.empty() || !handed_over_.empty(); }
  void announce_dispatch(Lock lock);
  void wake_poller(Lock lock);
  void release(Lock lock);
  void set_alarm(MonoTime now);

  bool run_queued();
  void run_timers();
  void flush_dirty();

  // io_pollers.cc
  void poll();
  void hand_over(Lock lock, Events events);
  void handle(Events events);
  void add_late_events(std::span<SocketSet::Event> buffer, std::size_t handled);
  void finish_turn(InlineScope* scope, MonoTime start);
  void run_blocking_work(InlineScope& scope);
  void start_spare_poller();

  const std::string name_;
  Clock& clock_;
  Turns* const threads_;  ///< null: the loop takes no part in inline execution
  Resolver resolver_;
  SocketSet sockets_;
  std::vector<std::shared_ptr<Flushable>> dirty_;
  std::vector<std::shared_ptr<Flushable>> flushing_;
  /// Not filled: what no read has reached takes no memory.
  const std::unique_ptr<char[]> read_buffer_ =
      std::make_unique_for_overwrite<char[]>(kReadBufferBytes);
  std::string write_buffer_;
  std::vector<Command> running_commands_;
  std::vector<Task> running_tasks_;
  std::vector<SocketSet::Event> running_events_;
  /// Both pollers serve the sockets. A poller may block or pause only if it has reset this flag.
  std::atomic<bool> both_polling_ = false;
  std::atomic<bool> wanted_spare_ = false;

  std::mutex mutex_;                       ///< guards the members below
  std::atomic<std::thread::id> runner_{};  ///< is_current() reads it without the lock
  std::vector<Command> commands_;
  std::vector<Task> tasks_;
  std::vector<SocketSet::Event> handed_over_;  ///< received by a poller while the loop was running
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers_;
  absl::flat_hash_map<std::uint64_t, MonoTime> timer_times_;
  std::uint64_t last_timer_ = 0;
  MonoTime alarm_at_ = MonoTime::max();
  LoadMeter load_;
  bool poller_woken_ = false;
  bool last_turn_ = false;  ///< no thread becomes the runner any more
  bool stopped_ = false;    ///< new work is dropped
  std::condition_variable last_turn_ended_;
  Thread spare_poller_;
  Thread poller_;
};

}  // namespace truss::net
