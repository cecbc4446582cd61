#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "truss/common/clock.h"

namespace truss {

/// A histogram of call durations with Prometheus's default buckets, as in go-grpc-prometheus.
/// Thread: any.
class HandlingTimes {
 public:
  static constexpr std::array<double, 11> kBounds = {.005, .01, .025, .05, .1, .25,
                                                     .5,   1,   2.5,  5,   10};

  void add(Duration took) {
    const double seconds = std::chrono::duration<double>(took).count();
    std::size_t i = 0;
    while (i < kBounds.size() && seconds > kBounds[i]) ++i;
    counts_[i].fetch_add(1, std::memory_order_relaxed);
    sum_seconds_.fetch_add(seconds, std::memory_order_relaxed);
  }
  /// Returns the non-cumulative count of bucket `i`. Index kBounds.size() is the overflow bucket.
  std::uint64_t count(std::size_t i) const { return counts_[i].load(std::memory_order_relaxed); }
  double sum_seconds() const { return sum_seconds_.load(std::memory_order_relaxed); }

 private:
  std::array<std::atomic<std::uint64_t>, kBounds.size() + 1> counts_{};
  std::atomic<double> sum_seconds_{0};
};

}  // namespace truss
