#pragma once

#include <algorithm>
#include <cstdint>

#include "truss/common/clock.h"
#include "truss/raft/types.h"

/// Instruments that are read once per raft tick. They count ticks instead of reading the clock, so
/// time in which this process did not run is never blamed on a disk or a peer. They also add no
/// work to a request.
namespace truss::server {

/// A number of heartbeat intervals.
using Ticks = std::int64_t;

/// The time in which even a slow but healthy machine stores `bytes`. A delay up to this long is
/// load, not a fault. The limit on the size bounds how long load can hide a hung disk.
constexpr Duration time_to_store(std::uint64_t bytes) {
  constexpr std::int64_t kBytesPerSecond = 16 << 20;
  const auto counted = static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, 64 << 20));
  return Duration(std::chrono::seconds(1)) * counted / kBytesPerSecond;
}

/// Measures how long the operations of one thread take, from a counter of finished operations.
class StallGauge {
 public:
  /// An operation is slow if it spans `slow` ticks. The thread is slow once it has spent
  /// `sustained` more ticks in slow operations than outside them.
  StallGauge(Ticks slow, Ticks sustained) : slow_(slow), sustained_(sustained) {}

  /// `work` is the time that the amount of work justifies. An operation that takes less is neither
  /// slow nor hung. Only the value at its start counts, because work piles up behind a hung disk.
  void sample(bool busy, std::uint64_t finished, Ticks work = 0) {
    const bool same_operation = busy && was_busy_ && finished == finished_;
    was_busy_ = busy;
    finished_ = finished;
    if (same_operation) return continue_operation();
    end_operation();
    allowed_ = std::max(slow_, work);
  }

  /// The duration of the current operation or of the last slow one, whichever is longer.
  Ticks delay() const { return std::max(stalled_, last_slow_); }
  bool is_slow() const { return excess_ >= sustained_; }
  /// Whether the current operation is slow and has lasted for `sustained` ticks. An operation can
  /// consist of several syncs, so it also gets four times the duration of the last slow operation.
  bool is_hung() const {
    constexpr Ticks kSyncsPerOperation = 4;
    return stalled_ >= allowed_ &&
           stalled_ >= sustained_ + kSyncsPerOperation * std::min(last_slow_, sustained_);
  }

 private:
  void continue_operation() {
    if (++stalled_ < allowed_) return;
    // When an operation turns out to be slow, all its ticks so far are added, including the one in
    // which it began. The cap lets is_slow() end about `sustained_` ticks after the last slow one.
    excess_ = std::min(excess_ + (stalled_ == allowed_ ? allowed_ + 1 : 1), 2 * sustained_);
  }
  void end_operation() {
    if (stalled_ >= allowed_) {
      last_slow_ = stalled_ + 1;
    } else {
      excess_ = std::max<Ticks>(excess_ - stalled_ - 1, 0);
      if (excess_ == 0) last_slow_ = 0;
    }
    stalled_ = 0;
  }

  const Ticks slow_;
  const Ticks sustained_;
  Ticks allowed_ = slow_;  ///< the current operation is slow if it spans this many ticks
  bool was_busy_ = false;
  std::uint64_t finished_ = 0;
  Ticks stalled_ = 0;    ///< the ticks since the current operation was first seen
  Ticks last_slow_ = 0;  ///< the duration of the last slow operation; 0 once `excess_` is 0
  Ticks excess_ = 0;     ///< the ticks in slow operations minus those outside them
};

/// Measures how long the index `reached` takes to catch up with `target`. The gauge remembers a
/// value of `target` as its mark, and counts ticks until `reached` gets there. It then starts over.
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
