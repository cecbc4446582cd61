#include "io/socket_set.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "truss/common/check.h"

namespace truss::net {
namespace {

constexpr std::uint32_t kBrokenFlags = EPOLLERR | EPOLLHUP;
constexpr std::uint32_t kEndingFlags = kBrokenFlags | EPOLLRDHUP | EPOLLPRI;

class CallbackWaiter final : public SocketWaiter {
 public:
  explicit CallbackWaiter(std::function<void()> ready) : ready_(std::move(ready)) {}
  void socket_readable() override { ready_(); }
  void socket_writable() override { ready_(); }

 private:
  const std::function<void()> ready_;
};

}  // namespace

std::shared_ptr<SocketWaiter> make_waiter(std::function<void()> ready) {
  return std::make_shared<CallbackWaiter>(std::move(ready));
}

SocketSet::SocketSet()
    : epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      interrupter_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      alarm_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
  TRUSS_CHECK(epoll_ >= 0 && interrupter_ >= 0 && alarm_ >= 0,
              "cannot create an event loop; raise ulimit -n");
  arm(interrupter_, {});
  arm(alarm_, {});
}

SocketSet::~SocketSet() {
  ::close(alarm_);
  ::close(interrupter_);
  ::close(epoll_);
}

std::span<const SocketSet::Event> SocketSet::collect(std::span<Event> buffer,
                                                     int timeout_ms) const {
  const int size = static_cast<int>(buffer.size());
  const int count = ::epoll_wait(epoll_, buffer.data(), size, timeout_ms);
  return buffer.first(static_cast<std::size_t>(std::max(count, 0)));
}

/// Each write is a new edge, so the counter is never read.
void SocketSet::interrupt() const { (void)::eventfd_write(interrupter_, 1); }

void SocketSet::set_alarm(Duration delay) const {
  const auto time = std::max(delay, Duration(1));  // Zero would disarm the timer.
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
  const itimerspec once{.it_interval = {}, .it_value = {seconds.count(), (time - seconds).count()}};
  (void)::timerfd_settime(alarm_, 0, &once, nullptr);
}

bool SocketSet::has_alarm(std::span<const Event> events) const {
  return std::ranges::any_of(events,
                             [this](const Event& event) { return event.data.fd == alarm_; });
}

/// Registering a socket again makes the kernel report its present state as a new event.
void SocketSet::arm(int fd, const Entry& entry) const {
  Event event{.events = EPOLLET | EPOLLIN | kEndingFlags, .data = {.fd = fd}};
  if (entry.writer != nullptr) event.events |= EPOLLOUT;
  const bool armed = ::epoll_ctl(epoll_, EPOLL_CTL_MOD, fd, &event) == 0 ||
                     ::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0;
  TRUSS_CHECK(armed, "cannot add a socket to an event loop; raise fs.epoll.max_user_watches");
}

void SocketSet::await_read(int fd, std::shared_ptr<SocketWaiter> waiter, bool drained) {
  const auto [found, fresh] = entries_.try_emplace(fd);
  Entry& entry = found->second;
  entry.reader = std::move(waiter);
  const bool missed = std::exchange(entry.missed_input, false);
  if (fresh || !drained || missed || entry.ends) arm(fd, entry);
}

void SocketSet::await_write(int fd, std::shared_ptr<SocketWaiter> waiter) {
  Entry& entry = entries_[fd];
  entry.writer = std::move(waiter);
  arm(fd, entry);
}

void SocketSet::remove(int fd) {
  const auto removed = entries_.extract(fd);
  if (removed) (void)::epoll_ctl(epoll_, EPOLL_CTL_DEL, fd, nullptr);
}

void SocketSet::clear() { const auto dropped = std::exchange(entries_, {}); }

void SocketSet::deliver(std::span<const Event> events) {
  for (const Event& event : events) {
    const int fd = event.data.fd;
    const std::uint32_t flags = event.events;
    if ((flags & (EPOLLIN | kEndingFlags)) != 0) deliver_input(fd, flags);
    if ((flags & (EPOLLOUT | kBrokenFlags)) != 0) deliver_room(fd, flags);
  }
}

void SocketSet::deliver_input(int fd, std::uint32_t flags) {
  const auto found = entries_.find(fd);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.ends = entry.ends || (flags & kEndingFlags) != 0;
  entry.missed_input = entry.reader == nullptr;
  if (const auto reader = std::exchange(entry.reader, nullptr)) reader->socket_readable();
}

void SocketSet::deliver_room(int fd, std::uint32_t flags) {
  const auto found = entries_.find(fd);
  if (found == entries_.end()) return;
  if (const auto writer = std::exchange(found->second.writer, nullptr)) {
    return writer->socket_writable();
  }
  if ((flags & EPOLLOUT) != 0) arm(fd, found->second);  // This ends the interest in room.
}

}  // namespace truss::net
