#pragma once

#include <absl/container/flat_hash_map.h>
#include <sys/epoll.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>

#include "truss/common/clock.h"

namespace truss::net {

/// Something that waits for its socket. A call may be spurious.
class SocketWaiter {
 public:
  virtual ~SocketWaiter() = default;
  virtual void socket_readable() = 0;
  virtual void socket_writable() = 0;
};

/// Returns a waiter that calls `ready`.
std::shared_ptr<SocketWaiter> make_waiter(std::function<void()> ready);

/// The sockets and the alarm of one event loop, in an edge-triggered epoll set. Several threads
/// can wait at once, and the kernel wakes one of them for an event. Asio's reactor allows only one
/// waiting thread; see docs/decisions/0030-run-to-completion.md.
///
/// Thread: wait(), interrupt() and set_alarm() from any; the rest from the loop's runner.
class SocketSet {
 public:
  using Event = epoll_event;

  SocketSet();
  ~SocketSet();
  SocketSet(const SocketSet&) = delete;
  SocketSet& operator=(const SocketSet&) = delete;

  /// Waits for events, and returns the part of `buffer` that holds them.
  std::span<const Event> wait(std::span<Event> buffer) const { return collect(buffer, -1); }
  /// Like wait(), but returns at once.
  std::span<const Event> check(std::span<Event> buffer) const { return collect(buffer, 0); }
  /// Makes one present or future wait() return.
  void interrupt() const;
  /// Causes one event after `delay`, in place of the previous alarm.
  void set_alarm(Duration delay) const;
  bool has_alarm(std::span<const Event> events) const;

  /// Calls `waiter` once when `fd` is readable, and keeps it alive until then. `drained` promises
  /// that a read has emptied the socket since the previous call, which saves a system call.
  void await_read(int fd, std::shared_ptr<SocketWaiter> waiter, bool drained);
  void await_write(int fd, std::shared_ptr<SocketWaiter> waiter);
  /// Drops the waiters of `fd`. Call it before closing `fd`.
  void remove(int fd);
  /// Drops all waiters.
  void clear();
  /// Calls the waiters that `events` concern.
  void deliver(std::span<const Event> events);

 private:
  struct Entry {
    std::shared_ptr<SocketWaiter> reader;
    std::shared_ptr<SocketWaiter> writer;
    bool missed_input = false;  ///< an event came while there was no reader
    bool ends = false;          ///< after a hangup or urgent data, a short read proves nothing
  };

  std::span<const Event> collect(std::span<Event> buffer, int timeout_ms) const;
  void arm(int fd, const Entry& entry) const;
  void deliver_input(int fd, std::uint32_t flags);
  void deliver_room(int fd, std::uint32_t flags);

  const int epoll_;
  const int interrupter_;
  const int alarm_;
  absl::flat_hash_map<int, Entry> entries_;
};

}  // namespace truss::net
