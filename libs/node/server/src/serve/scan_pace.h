#pragma once

#include <algorithm>
#include <chrono>

#include "truss/common/clock.h"

namespace truss::server {

/// Paces a scan of all data so that it leaves disk and processor to clients. After each slice it
/// rests four times as long as the slice took; if that would miss its deadline it rests less, but
/// at least as long as it worked.
class ScanPace {
 public:
  static constexpr Duration kWhole = std::chrono::seconds(20);

  explicit ScanPace(MonoTime begun) : begun_(begun) {}

  /// When to begin the next slice. `done`: the part of the data that is read, of 1.
  MonoTime next(double done, MonoTime start, MonoTime end) const {
    const auto due = begun_ + std::chrono::duration_cast<Duration>(done * kWhole);
    const Duration took = end - start;
    return std::clamp(due, end + took, end + 4 * took);
  }

 private:
  MonoTime begun_;
};

}  // namespace truss::server
