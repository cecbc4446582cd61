#pragma once

#include <mutex>

#include "truss/common/clock.h"

namespace truss::server {

/// Records stalls: periods of more than an election timeout in which the raft thread did not run,
/// for example because the process was suspended. A stalled leader cannot process lease renewals.
///
/// Stalls that follow each other within an election timeout form a series. Only the first stalls
/// of a series are credited to the leases, so that leases still expire on a member that is
/// permanently starved of CPU.
///
/// Thread: note_tick() on the raft thread, summary() on any.
class StallRecord {
 public:
  struct Summary {
    Duration credited{};  ///< the total since this member started
    MonoTime last_began;
    MonoTime last_ended;
  };

  /// Records the interval between two consecutive ticks, if the second was late enough.
  void note_tick(MonoTime previous, MonoTime now, Duration tick, Duration election_timeout) {
    if (previous == MonoTime{} || now - previous <= tick + election_timeout) return;
    const std::lock_guard lock(mutex_);
    in_series_ = previous - summary_.last_ended < election_timeout ? in_series_ + 1 : 1;
    if (in_series_ <= kCreditedInSeries) summary_.credited += now - previous;
    summary_.last_began = previous;
    summary_.last_ended = now;
  }

  Summary summary() const {
    const std::lock_guard lock(mutex_);
    return summary_;
  }

 private:
  static constexpr int kCreditedInSeries = 3;

  mutable std::mutex mutex_;
  Summary summary_;
  int in_series_ = 0;
};

}  // namespace truss::server
