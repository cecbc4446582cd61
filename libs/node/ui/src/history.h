#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/duration_counts.h"
#include "truss/raft/types.h"
#include "truss/ui/overview.h"

namespace truss::ui {

/// What a member had counted since its start at one moment.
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
  std::map<raft::NodeId, DurationCounts::Sample> round_trips{};
  /// The member has yet to apply what was written before its start: that is no load of now.
  bool starting = false;
};

/// The times counted between two samples of the same counts, the earlier one first.
Latency latency_between(const DurationCounts::Sample& before, const DurationCounts::Sample& after);

/// Half an hour of samples, and what happened between them.
class History {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(10);
  static constexpr std::size_t kSamples = 181;
  static constexpr std::size_t kLately = 30;  ///< samples: five minutes, for latencies

  /// Taken now and then, beside those of every interval: `sample` is left out if the last one is as
  /// good as new.
  History with(Sample sample) const;
  void add(Sample sample);
  std::vector<Moment> moments() const;
  /// Lately, or since the first contact if that is younger.
  Latency round_trip(raft::NodeId peer) const;
  /// The newest; one must have been added.
  const Sample& now() const { return samples_.back(); }
  /// The oldest, to compare with.
  const Sample& first() const { return samples_.front(); }
  /// The one some minutes ago, or the oldest.
  const Sample& lately() const {
    return samples_[samples_.size() > kLately ? samples_.size() - 1 - kLately : 0];
  }

 private:
  std::deque<Sample> samples_;
};

}  // namespace truss::ui
