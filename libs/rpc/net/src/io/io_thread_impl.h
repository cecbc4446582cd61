#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "io/mailbox.h"
#include "io/socket_set.h"
#include "truss/common/executor.h"
#include "truss/common/lent_turn.h"
#include "truss/common/turn_end.h"
#include "truss/net/io_thread.h"
#include "truss/net/resolver.h"

namespace truss::net {

/// Something that wants to write at the end of the turn.
class Flushable {
 public:
  virtual ~Flushable() = default;
  virtual void flush() = 0;
};

/// The loop behind IoThread: Asio's context, the mailbox, timers, and the list of connections to
/// flush. Outlives its IoThread as long as handles of calls point to it; then it drops what it
/// gets.
///
/// One thread at a time has the turn: a poller, which waits for the established connections and the
/// mailbox; the thread of Asio, which waits for timers, listeners and dials; or a guest while these
/// sleep. "This thread" below is the one that has it.
class IoThread::Impl final : public Mailbox,
                             public LentLoop,
                             public std::enable_shared_from_this<Impl> {
 public:
  Impl(const std::string& name, Clock& clock, Turns* turns);

  // Any thread.
  void push(Command command) override;
  void post(Task task);
  void dispatch(Task task);
  TimerId post_at(MonoTime when, Task task);
  void cancel(TimerId id);
  bool is_current() const { return turn_.is_mine(); }
  void stop();
  /// After stop(). A poller may still be running another executor's task until then.
  void join_pollers();
  void visit() override;
  void rouse() override;
  /// Stops with the loop.
  Resolver& resolver() { return resolver_; }

  // This thread only.
  asio::io_context& context() { return context_; }
  Clock& clock() { return clock_; }
  SocketSet& sockets() { return sockets_; }
  /// Runs `body` as one turn. Every handler given to Asio does all its work in here.
  template <class Body>
  void turn(Body&& body) {
    begin_turn();
    body();
    end_turn(turn_end_);
    if (turn_end_ != nullptr) turn_end_->close();
  }
  /// Flushes `target` at the end of this turn; it must live until then.
  void flush_later(std::shared_ptr<Flushable> target) { dirty_.push_back(std::move(target)); }
  /// Scratch space for one read or one write, valid within one handler.
  std::span<char> read_buffer() { return {read_buffer_.get(), kReadBufferBytes}; }
  std::string& write_buffer() { return write_buffer_; }

 private:
  using Lock = LentTurn::Lock;
  static constexpr std::size_t kReadBufferBytes = 256u << 10;

  void run();
  void begin_turn();
  void end_turn(TurnEnd* turn_end);
  bool leave_turn(bool patience);
  bool run_queued();
  void run_timers();
  void flush_dirty();
  void arm_timer();
  bool has_queued() const { return !commands_.empty() || !tasks_.empty(); }
  void announce(Lock lock);
  void wake() { sockets_.interrupt(); }

  // io_pollers.cc
  void add_poller();
  void add_spare_poller();
  void poll();
  bool take_turn_for(std::span<const SocketSet::Event> events);
  void rest_while_saturated();
  void add_late_events(std::span<SocketSet::Event> buffer, std::size_t handled);
  void note_load();
  bool can_spare_poller() const;
  bool leave_post();
  void run_blocking_work(TurnEnd& turn_end);

  const std::string name_;
  Clock& clock_;
  Turns* const turns_;
  Resolver resolver_;
  asio::io_context context_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  asio::steady_timer timer_;
  std::optional<MonoTime> armed_for_;
  SocketSet sockets_;
  std::vector<std::shared_ptr<Flushable>> dirty_;
  std::vector<std::shared_ptr<Flushable>> flushing_;
  TurnEnd* turn_end_ = nullptr;  ///< of Asio's thread
  /// Not filled: what no read has reached takes no memory.
  const std::unique_ptr<char[]> read_buffer_ =
      std::make_unique_for_overwrite<char[]>(kReadBufferBytes);
  std::string write_buffer_;
  std::vector<Command> running_commands_;
  std::vector<Task> running_tasks_;
  std::vector<SocketSet::Event> running_events_;
  /// Pollers that wait for the sockets or handle them, rather than resting or doing blocking work.
  std::atomic<int> available_pollers_ = 0;
  std::atomic<bool> may_add_poller_ = true;
  std::atomic<MonoTime> saturated_until_{};

  std::mutex mutex_;  ///< guards those below
  std::vector<Command> commands_;
  std::vector<Task> tasks_;
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers_;
  absl::flat_hash_map<std::uint64_t, MonoTime> timer_times_;
  std::atomic<bool> stopped_ = false;  ///< pollers read it without the lock
  LentTurn turn_;
  bool poller_has_turn_ = false;
  std::vector<SocketSet::Event> handed_over_;  ///< from other pollers to the one with the turn
  MonoTime turn_start_;                        ///< written only by the poller that has the turn
  MonoTime period_start_;
  Duration busy_time_{};  ///< of the pollers' turns since `period_start_`
  std::vector<Thread> pollers_;

  std::uint64_t last_timer_ = 0;
  Thread thread_;
};

}  // namespace truss::net
