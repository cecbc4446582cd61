#pragma once

#include <algorithm>
#include <chrono>

#include "truss/common/clock.h"

namespace truss::server {

/// Paces a scan of all data so that it leaves disk and CPU time for clients. After each slice, the
/// scan pauses four times as long as the slice took. If it would miss its deadline, it pauses for
/// less, but at least as long as the slice took.
class ScanPace {
 public:
  static constexpr Duration kWhole = std::chrono::seconds(20);

  explicit ScanPace(MonoTime begun) : begun_(begun) {}

  /// Returns when to begin the next slice. `done` is the fraction of the data read so far, from 0
  /// to 1.
  MonoTime next(double done, MonoTime start, MonoTime end) const {
    const auto due = begun_ + std::chrono::duration_cast<Duration>(done * kWhole);
    const Duration took = end - start;
    return std::clamp(due, end + took, end + 4 * took);
  }

 private:
  MonoTime begun_;
};

}  // namespace truss::server
