#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/duration_counts.h"
#include "truss/ui/overview.h"

namespace truss::ui {

/// The member's cumulative counters at one point in time.
struct Sample {
  MonoTime at;
  std::uint64_t writes = 0;
  std::uint64_t reads = 0;
  std::uint64_t file_bytes = 0;
  std::uint64_t leader_changes = 0;
  std::uint64_t late_heartbeats = 0;
  std::uint64_t slow_applies = 0;
  std::uint64_t leases_expired = 0;
  DurationCounts::Sample log_syncs{};
  DurationCounts::Sample commits{};
  /// The member is still replaying the WAL. Replayed writes must not be shown as current load.
  bool starting = false;
};

/// Returns the latency of the operations counted between two samples of the same histogram.
Latency latency_between(const DurationCounts::Sample& before, const DurationCounts::Sample& after);

/// Keeps 30 minutes of samples and derives rates and latencies from them.
class History {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(10);
  static constexpr std::size_t kSamples = 181;
  static constexpr std::size_t kRecentSamples =
      30;  ///< samples in the latency window (five minutes)

  /// Returns a copy of the history with `sample` appended, for a page request between two regular
  /// samples. `sample` is ignored if the last regular sample is very recent.
  History with(Sample sample) const;
  void add(Sample sample);
  std::vector<ChartPoint> points() const;
  /// Returns the newest sample. The history must not be empty.
  const Sample& now() const { return samples_.back(); }
  /// Returns the oldest sample.
  const Sample& first() const { return samples_.front(); }
  /// Returns the sample from five minutes ago, or the oldest one if the history is shorter.
  const Sample& recent() const {
    return samples_[samples_.size() > kRecentSamples ? samples_.size() - 1 - kRecentSamples : 0];
  }

 private:
  std::deque<Sample> samples_;
};

}  // namespace truss::ui
