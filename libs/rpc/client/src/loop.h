#pragma once

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <stop_token>

#include "truss/common/error.h"
#include "truss/common/forks.h"
#include "truss/net/io_thread.h"

namespace truss::client {

/// Limits a duration to ten years, so that deadlines computed from it cannot overflow.
inline Duration bounded(Duration time) {
  return std::clamp<Duration>(time, Duration::zero(), std::chrono::years(10));
}

Unexpected client_closed();
Unexpected moved_from();

/// The client's thread and clock. Watches and leases can outlive the Client, and therefore the
/// application's clock, so a closed loop no longer reads that clock. Thread: any.
class Loop final : public Clock {
 public:
  explicit Loop(Clock& clock) : clock_(&clock), thread_(net::IoThread::start("client", *this)) {}

  MonoTime now() const override;
  WallTime wall() const override;
  /// Fails if the thread could not start, or is in the parent of this process. The caller must then
  /// use no other function, and take no lock of the client.
  Result<> check_has_thread() const;
  bool is_inherited() const { return is_fork_of(owner_); }
  net::IoThread& thread() const { return **thread_; }
  /// Tasks do not run after close().
  void post(Task task) { thread().post(unless_closed(std::move(task))); }
  TimerId after(Duration delay, Task task);

  /// Interrupts every wait().
  void close();
  bool closed() const { return closed_.stop_requested(); }
  /// Fails if the loop has no thread or is closed, or if the caller would wait for itself.
  Result<> check_may_block() const;

  /// Waits until `ready()` holds, `timeout` has passed or the loop is closed. Returns `ready()`.
  template <class Ready>
  bool wait(std::condition_variable_any& changed, std::unique_lock<std::mutex>& lock,
            Duration timeout, Ready ready) const {
    return changed.wait_for(lock, closed_.get_token(), bounded(timeout), ready);
  }

 private:
  Task unless_closed(Task task);

  SystemClock system_clock_;
  mutable std::mutex clock_mutex_;
  Clock* clock_;
  std::stop_source closed_;
  const pid_t owner_ = ::getpid();
  const Result<std::unique_ptr<net::IoThread>> thread_;
};

}  // namespace truss::client
