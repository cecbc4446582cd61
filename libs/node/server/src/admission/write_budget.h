#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "truss/common/clock.h"

namespace truss::server {

/// Decides how much write work, measured as estimated processing time, may be proposed but not yet
/// applied.
///
/// The budget starts at its maximum, and shrinks only for a standing queue: a round of writes
/// (kRound) of which even the fastest took several times the unloaded latency. A burst or a disk
/// stall does not shrink it, because some writes stay fast. The reduced budget still holds several
/// unloaded latencies of work, so the log is never idle.
///
/// If the latency stays high although little is in flight, the queue was not its cause. That
/// latency then becomes the unloaded latency.
class WriteBudget {
 public:
  /// About 50 MB or 30,000 small writes, which fits into the transport's queue to the leader.
  static constexpr Duration kMost = std::chrono::milliseconds(750);
  /// The smallest budget: about 1 MB or 600 small writes.
  static constexpr Duration kLeast = std::chrono::milliseconds(15);
  static constexpr Duration kRound = std::chrono::milliseconds(50);

  /// One successful write.
  struct Sample {
    MonoTime admitted;
    MonoTime finished;
    Duration in_flight;  ///< the work in flight at its end, including its own
  };

  WriteBudget() = default;
  /// `most` lowers kMost for a member with little memory.
  explicit WriteBudget(Duration most) : most_(std::clamp(most, kLeast, kMost)) {}

  void observe(const Sample& sample) {
    // An earlier write says nothing about the present budget.
    if (sample.admitted < decided_at_) return;
    const Duration latency = sample.finished - sample.admitted;
    if (!round_) round_ = {sample.finished + kRound, latency, sample.in_flight};
    round_->fastest = std::min(round_->fastest, latency);
    round_->in_flight = std::max(round_->in_flight, sample.in_flight);
    if (sample.finished < round_->end) return;
    decide(*round_);
    decided_at_ = sample.finished;
    round_.reset();
  }

  /// Ends the limit, so that the next burst is not slowed by what an earlier load has caused.
  void reset() { limit_ = widest(); }
  bool is_at_maximum() const { return limit_ == widest(); }
  Duration limit() const { return limit_; }
  /// The latency beyond which a queue counts as harmful.
  Duration target() const {
    return kTargetLatencies * unloaded_latency_.value_or(Duration{}) + kHarmlessDelay;
  }

 private:
  static constexpr int kTargetLatencies = 4;
  static constexpr Duration kHarmlessDelay = std::chrono::milliseconds(50);

  struct Round {
    MonoTime end;
    Duration fastest;
    Duration in_flight;
  };

  /// Returns the maximum budget: 32 unloaded latencies, but at least about 8 MB or 5,000 small
  /// writes. More would gain nothing, and would let a flood fill the log before its harm can be
  /// measured.
  Duration widest() const {
    constexpr int kWindowLatencies = 32;
    constexpr Duration kNarrowest = std::chrono::milliseconds(125);
    return unloaded_latency_
               ? std::min(most_, std::max(kWindowLatencies * *unloaded_latency_, kNarrowest))
               : most_;
  }

  /// Sets the next limit from the ratio of the target latency to the round's lowest latency. Above
  /// the target, the limit shrinks by at least a quarter. Otherwise it grows by 10% to 300%.
  void decide(const Round& round) {
    const Duration load = std::min(round.in_flight, limit_);
    if (!unloaded_latency_ || load <= kLeast || round.fastest < *unloaded_latency_)
      unloaded_latency_ = round.fastest;
    const double room = std::chrono::duration<double>(target()) / (round.fastest + Duration(1));
    const auto next = room < 1 ? load * std::min(room, 0.75) : limit_ * std::clamp(room, 1.1, 4.0);
    limit_ = std::clamp(std::chrono::duration_cast<Duration>(next), kLeast, widest());
  }

  Duration most_ = kMost;
  Duration limit_ = most_;
  std::optional<Duration> unloaded_latency_;  ///< includes the network and the sync
  std::optional<Round> round_;
  MonoTime decided_at_{};
};

}  // namespace truss::server
