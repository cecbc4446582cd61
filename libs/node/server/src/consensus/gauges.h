#pragma once

#include <algorithm>
#include <cstdint>

#include "truss/raft/types.h"

/// Instruments that are read once per raft tick. They count ticks instead of reading the clock, so
/// time in which this process did not run is never blamed on a disk or a peer. They also add no
/// work to a request.
namespace truss::server {

/// A number of heartbeat intervals.
using Ticks = std::int64_t;

/// Measures how long the operations of one thread take, from a counter of finished operations.
class StallGauge {
 public:
  /// An operation is slow if it spans `slow` ticks. The thread is slow once it has spent
  /// `sustained` more ticks in slow operations than outside them.
  StallGauge(Ticks slow, Ticks sustained) : slow_(slow), sustained_(sustained) {}

  void sample(bool busy, std::uint64_t finished) {
    const bool same_operation = busy && was_busy_ && finished == finished_;
    was_busy_ = busy;
    finished_ = finished;
    same_operation ? continue_operation() : end_operation();
  }

  /// How long the current operation has run.
  Ticks stalled() const { return stalled_; }
  /// The duration of the current operation or of the last slow one, whichever is longer.
  Ticks delay() const { return std::max(stalled_, last_slow_); }
  bool is_slow() const { return excess_ >= sustained_; }
  /// Whether there was any slow operation recently.
  bool was_slow() const { return excess_ > 0; }
  /// One operation can consist of several syncs, so a disk that is known to be slow gets more time.
  bool is_hung() const {
    constexpr Ticks kSyncsPerOperation = 4;
    return stalled_ >= sustained_ + kSyncsPerOperation * std::min(last_slow_, sustained_);
  }

 private:
  void continue_operation() {
    if (++stalled_ < slow_) return;
    // The first ticks of an operation count only once it has turned out to be slow.
    excess_ = std::min(excess_ + (stalled_ == slow_ ? slow_ + 1 : 1), 2 * sustained_);
  }
  void end_operation() {
    if (stalled_ >= slow_) {
      last_slow_ = stalled_ + 1;
    } else {
      excess_ = std::max<Ticks>(excess_ - stalled_ - 1, 0);
      if (excess_ == 0) last_slow_ = 0;
    }
    stalled_ = 0;
  }

  const Ticks slow_;
  const Ticks sustained_;
  bool was_busy_ = false;
  std::uint64_t finished_ = 0;
  Ticks stalled_ = 0;
  Ticks last_slow_ = 0;
  Ticks excess_ = 0;
};

/// Measures how long one log index takes to reach the place where another index was.
class LagGauge {
 public:
  void sample(raft::Index target, raft::Index reached) {
    mark_ = std::min(mark_, target);
    if (reached < mark_) {
      ++age_;
      return;
    }
    mark_ = target;
    age_ = 0;
  }

  /// For how long `reached` has been below mark().
  Ticks age() const { return age_; }
  raft::Index mark() const { return mark_; }

 private:
  raft::Index mark_;
  Ticks age_ = 0;
};

}  // namespace truss::server
