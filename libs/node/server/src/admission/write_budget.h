#pragma once

#include <algorithm>
#include <chrono>

#include "truss/common/clock.h"

namespace truss::server {

/// Decides how much write work may be in flight while light clients are active.
///
/// Every write waits for those ahead of it in the log, on every member. The budget therefore
/// follows the measured latency, and aims at three times the latency of an idle cluster, whatever
/// the speed of the disks and the network, and whatever the cost estimates have missed.
///
/// That aim is for the p99, not the median. The budget therefore shrinks quickly after a slow write
/// and grows slowly, unless it is still too small to keep the log busy for much of the time.
///
/// A lasting load would hide the idle latency. Like TCP BBR, the budget therefore shrinks for a few
/// writes at regular intervals to measure it.
class WriteBudget {
 public:
  static constexpr Duration kLeast = std::chrono::microseconds(750);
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
    } else if (sample.running - sample.cost <= kLittleCompany && idle > idle_latency_) {
      idle_latency_ += std::min(idle - idle_latency_, idle_latency_) / 8;
    }
    if (!sample.limited) return;
    const bool probed = is_probing();
    position_ = (position_ + 1) % kProbePeriod;
    if (probed) return;
    const double ratio = static_cast<double>(target().count()) /
                         static_cast<double>(std::max<Duration::rep>(sample.latency.count(), 1));
    const double growth = shared_ < half_load() ? kFastGrowth : kSlowGrowth;
    const double factor = std::clamp((1 + ratio) / 2, kFastestDecline, growth);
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
  static constexpr Duration kLittleCompany = std::chrono::milliseconds(1);
  static constexpr double kFastestDecline = 0.75;
  static constexpr double kFastGrowth = 1.25;
  static constexpr double kSlowGrowth = 1.003;  ///< 100 fast writes make up for a very slow one

  /// A budget of one idle latency keeps the log busy for half of the time. If that latency is only
  /// a few milliseconds, the p99 depends on spare CPU time, so the budget must be lower.
  Duration half_load() const {
    return idle_latency_ - std::min<Duration>(idle_latency_ / 2, std::chrono::milliseconds(2));
  }
  bool is_probing() const { return position_ >= kProbePeriod - kProbeSamples; }

  int position_ = 0;  ///< in the probe period
  Duration idle_latency_ = std::chrono::milliseconds(1);
  Duration shared_ = std::chrono::milliseconds(4);
};

}  // namespace truss::server
