#pragma once

#include <cstddef>
#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "truss/common/clock.h"

namespace truss::server {

/// Records stalls: periods of more than an election timeout in which the raft thread did not run,
/// for example because the process was suspended. A stalled leader cannot process lease renewals.
///
/// A lease is credited with a stall, which means that its expiry is postponed by the stall's
/// length. Stalls that follow each other within an election timeout form a series. A lease is
/// credited with at most kCreditedInSeries stalls of a series after each renewal, so that abandoned
/// leases still expire on a member that is permanently starved of CPU.
///
/// Thread: note_tick() on the raft thread, the others on any.
class StallRecord {
 public:
  struct Stall {
    MonoTime began;
    MonoTime ended;
  };
  /// The time that is owed to each lease that was granted or renewed at `renewed_since` or later.
  struct Credit {
    Duration time{};
    MonoTime renewed_since;
  };
  struct Report {
    Stall last;
    std::vector<Credit> credits;
  };

  /// Records the interval between two consecutive ticks, if the second was late enough.
  void note_tick(MonoTime previous, MonoTime now, Duration tick, Duration election_timeout) {
    if (previous == MonoTime{} || now - previous <= tick + election_timeout) return;
    const std::lock_guard lock(mutex_);
    if (previous - report_.last.ended >= election_timeout) series_ends_.clear();
    Credit credit{.time = now - previous, .renewed_since = {}};
    if (series_ends_.size() == kCreditedInSeries) {
      // After a stall, another thread can process a renewal just before the raft thread ticks.
      credit.renewed_since = series_ends_.front() - tick;
      series_ends_.pop_front();
    }
    series_ends_.push_back(now);
    if (report_.credits.size() < kMaxCredits) report_.credits.push_back(credit);
    report_.last = {previous, now};
  }

  Stall last() const {
    const std::lock_guard lock(mutex_);
    return report_.last;
  }
  /// Returns the last stall, and the credits since the previous call.
  Report take_report() {
    const std::lock_guard lock(mutex_);
    return {report_.last, std::exchange(report_.credits, {})};
  }

 private:
  static constexpr std::size_t kCreditedInSeries = 3;
  static constexpr std::size_t kMaxCredits = 64;

  mutable std::mutex mutex_;
  Report report_;
  std::deque<MonoTime> series_ends_;  // of the latest stalls of the present series
};

}  // namespace truss::server
