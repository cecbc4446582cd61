#pragma once

#include "truss/archive/times.h"

namespace truss::archive {

/// Converts monotonic times to wall times with a steady offset, and detects jumps of the wall
/// clock. `clock` is borrowed. *Thread:* one.
class EpochClock {
 public:
  /// A smaller difference between the two clocks is treated as drift.
  static constexpr Duration kSmallestJump = std::chrono::milliseconds(250);

  explicit EpochClock(const Clock& clock) : clock_(clock), offset_(measure()) {}

  Time at(MonoTime time) const {
    return Time(std::chrono::floor<Time::duration>(time.time_since_epoch() + offset_));
  }
  /// Follows drift. Returns true if the wall clock has jumped; at() ignores the jump until
  /// accept_jump().
  bool has_jumped() {
    const Duration offset = measure();
    if (std::chrono::abs(offset - offset_) >= kSmallestJump) return true;
    offset_ = offset;
    return false;
  }
  /// Makes at() follow the wall clock again. Returns: the size of the jump.
  Time::duration accept_jump() {
    const Duration before = offset_;
    offset_ = measure();
    total_jump_ += offset_ - before;
    return std::chrono::round<Time::duration>(offset_ - before);
  }
  Time::duration total_jump() const { return std::chrono::round<Time::duration>(total_jump_); }

 private:
  /// Returns wall time minus monotonic time. Reads again if the thread was preempted in between.
  Duration measure() const {
    for (int attempt = 1;; ++attempt) {
      const MonoTime before = clock_.now();
      const WallTime wall = clock_.wall();
      if (clock_.now() - before < std::chrono::microseconds(200) || attempt == 10)
        return wall.time_since_epoch() - before.time_since_epoch();
    }
  }

  const Clock& clock_;
  Duration offset_;
  Duration total_jump_{};
};

}  // namespace truss::archive
