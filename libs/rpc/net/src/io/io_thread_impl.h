#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "io/mailbox.h"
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
/// One thread at a time has the turn: the loop's own, or a guest while that one sleeps. "This
/// thread" below is the one that has it.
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
  void visit() override;
  void rouse() override;
  /// Stops with the loop.
  Resolver& resolver() { return resolver_; }

  // This thread only.
  asio::io_context& context() { return context_; }
  Clock& clock() { return clock_; }
  /// Runs `body` in this thread's turn, which goes on until what else the sockets have ready is
  /// done as well. Every handler given to Asio does all its work in here.
  template <class Body>
  void turn(Body&& body) {
    if (events_ == 0) begin_turn();
    body();
    end_turn_soon();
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
  void end_turn_soon();
  void look_again();
  void end_turn();
  bool leave_turn(bool patience);
  bool run_queued();
  void run_timers();
  void flush_dirty();
  void arm_timer();
  bool has_queued() const { return !commands_.empty() || !tasks_.empty(); }
  void announce(Lock lock);
  void wake();

  Clock& clock_;
  Turns* const turns_;
  Resolver resolver_;
  asio::io_context context_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  asio::steady_timer timer_;
  std::optional<MonoTime> armed_for_;
  int events_ = 0;  ///< of sockets and timers in the own thread's present turn
  bool end_queued_ = false;
  std::vector<std::shared_ptr<Flushable>> dirty_;
  std::vector<std::shared_ptr<Flushable>> flushing_;
  TurnEnd* turn_end_ = nullptr;  ///< the own thread's only
  /// Not filled: what no read has reached takes no memory.
  const std::unique_ptr<char[]> read_buffer_ =
      std::make_unique_for_overwrite<char[]>(kReadBufferBytes);
  std::string write_buffer_;
  std::vector<Command> running_commands_;
  std::vector<Task> running_tasks_;

  std::mutex mutex_;  ///< guards those below
  std::vector<Command> commands_;
  std::vector<Task> tasks_;
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers_;
  absl::flat_hash_map<std::uint64_t, MonoTime> timer_times_;
  bool stopped_ = false;
  LentTurn turn_;

  std::uint64_t last_timer_ = 0;
  Thread thread_;
};

}  // namespace truss::net
