#pragma once

#include <atomic>
#include <cstdint>

#include "truss/common/clock.h"

namespace truss::net {

/// Lets a sleeping thread replace an event loop's thread when that thread blocks on a disk. Work
/// that ends within kTakeoverDelay wakes no thread. After a takeover, the threads swap roles.
///
/// Invariant: one thread is active, and it leaves the loop only while the other one stands by.
class Standby {
 public:
  static constexpr Duration kTakeoverDelay = std::chrono::milliseconds(1);

  /// Without a free descriptor, no thread ever stands by.
  Standby();
  ~Standby();
  Standby(const Standby&) = delete;
  Standby& operator=(const Standby&) = delete;

  /// Sleeps until the calling thread becomes the active one. Returns false if it must exit instead.
  bool await_takeover();

  // Only the active thread calls these.
  bool is_ready() const { return state_ == State::kReady; }
  /// Announces work that may block. Requires is_ready().
  void leave();
  /// Ends that work. Returns false if the other thread has taken over.
  bool come_back();
  /// Makes the present and all later calls of await_takeover() return false.
  void dismiss();

 private:
  /// kVacant: no thread stands by. kReady: one does. kCountingDown: the active thread has left the
  /// loop, and the timer runs. kDismissed: the loop has stopped.
  enum class State : std::uint8_t { kVacant, kReady, kCountingDown, kDismissed };

  bool change(State from, State to) { return state_.compare_exchange_strong(from, to); }
  void set_timer(Duration delay) const;

  /// This is a timerfd, because canceling an Asio timer wakes the thread that waits for it.
  const int timer_;
  std::atomic<State> state_ = State::kVacant;
};

}  // namespace truss::net
