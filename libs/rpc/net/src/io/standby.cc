#include "io/standby.h"

#include <poll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "truss/common/check.h"

/// A standby thread sleeps in await_takeover() (kReady; kVacant if there is none). Before the event
/// loop's thread does work that may block, it calls leave(), which starts a timer (kCountingDown).
/// If the timer expires before come_back(), the standby thread takes over the loop.
namespace truss::net {

Standby::Standby() : timer_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {}

Standby::~Standby() {
  if (timer_ >= 0) ::close(timer_);
}

bool Standby::await_takeover() {
  if (timer_ < 0 || !change(State::kVacant, State::kReady)) return false;
  while (state_ != State::kDismissed) {
    pollfd timer{timer_, POLLIN, 0};
    ::ppoll(&timer, 1, nullptr, nullptr);
    std::uint64_t expirations = 0;
    const bool expired = ::read(timer_, &expirations, sizeof(expirations)) > 0;
    if (expired && change(State::kCountingDown, State::kVacant)) return true;
  }
  return false;
}

void Standby::leave() {
  const bool was_ready = change(State::kReady, State::kCountingDown);
  TRUSS_CHECK(was_ready, "an event loop must not block without a standby thread");
  set_timer(kTakeoverDelay);
}

bool Standby::come_back() {
  if (!change(State::kCountingDown, State::kReady)) return false;
  set_timer(Duration::zero());
  return true;
}

void Standby::dismiss() {
  // Let the timer expire immediately, to wake the sleeping thread.
  if (state_.exchange(State::kDismissed) == State::kReady) set_timer(Duration(1));
}

/// `delay` is less than a second. Zero stops the timer.
void Standby::set_timer(Duration delay) const {
  const itimerspec once{.it_interval = {}, .it_value = {0, delay.count()}};
  ::timerfd_settime(timer_, 0, &once, nullptr);
}

}  // namespace truss::net
