#pragma once

#include <algorithm>
#include <chrono>

#include "truss/common/clock.h"

namespace truss::server {

/// Decides how much write work may be in flight while light clients are active.
///
/// Every write waits for those ahead of it in the log, on every member. The budget therefore
/// follows the measured latency, and aims at three times the latency of an idle cluster. The log is
/// then busy for about two thirds of the time, whatever the speed of the disks and the network, and
/// whatever the cost estimates have missed.
///
/// A lasting load would hide the idle latency. Like TCP BBR, the budget therefore shrinks for a few
/// writes at regular intervals to measure it.
class WriteBudget {
 public:
  static constexpr Duration kLeast = std::chrono::milliseconds(1);
  static constexpr Duration kLeastTarget = std::chrono::milliseconds(4);
  /// The last kProbeSamples of every kProbePeriod limited samples have the budget kProbe.
  static constexpr Duration kProbe = std::chrono::microseconds(250);
  static constexpr int kProbePeriod = 128;
  static constexpr int kProbeSamples = 4;

  /// One successful write, from its admission to its result.
  struct Sample {
    Duration latency;
    Duration cost;
    Duration running;  ///< the most work in flight at its start and end, including its own
    bool limited;      ///< whether other writes waited for the budget
  };

  void observe(const Sample& sample) {
    // Any write bounds the idle latency from above, but only one with little company can raise it.
    const Duration idle = sample.latency - 2 * sample.running;
    if (sample.latency < idle_latency_) {
      idle_latency_ -= (idle_latency_ - sample.latency) / 4;
    } else if (sample.running - sample.cost <= kLeast && idle > idle_latency_) {
      idle_latency_ += std::min(idle - idle_latency_, idle_latency_) / 8;
    }
    if (!sample.limited) return;
    const bool probed = is_probing();
    position_ = (position_ + 1) % kProbePeriod;
    if (probed) return;
    const double ratio = static_cast<double>(target().count()) /
                         static_cast<double>(std::max<Duration::rep>(sample.latency.count(), 1));
    const double factor = std::clamp((1 + ratio) / 2, 0.75, 1.25);
    shared_ = std::clamp(std::chrono::duration_cast<Duration>(shared_ * factor), kLeast, alone());
  }

  Duration target() const { return std::max(3 * idle_latency_, kLeastTarget); }
  /// The budget while light clients are active.
  Duration shared() const { return is_probing() ? kProbe : shared_; }
  /// The budget otherwise. It costs no throughput, and still keeps heartbeats timely.
  Duration alone() const {
    return std::max<Duration>(32 * idle_latency_, std::chrono::milliseconds(100));
  }

 private:
  bool is_probing() const { return position_ >= kProbePeriod - kProbeSamples; }

  int position_ = 0;  ///< in the probe period
  Duration idle_latency_ = std::chrono::milliseconds(1);
  Duration shared_ = std::chrono::milliseconds(4);
};

}  // namespace truss::server
