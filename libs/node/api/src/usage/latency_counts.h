#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <numeric>

#include "truss/common/clock.h"

namespace truss::api {

/// A histogram of latencies with four buckets for each power of two. Thread: one at a time.
class LatencyCounts {
 public:
  void add(Duration took) {
    ++counts_[bucket_of(static_cast<std::uint64_t>(std::max<Duration::rep>(took.count(), 0)))];
    max_ = std::max(max_, took);
  }
  void merge(const LatencyCounts& other) {
    for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
    max_ = std::max(max_, other.max_);
  }

  Duration max() const { return max_; }
  /// Returns a latency that at least `percent` of the samples do not exceed, or 0 without samples.
  Duration percentile(std::uint64_t percent) const {
    const std::uint64_t total = std::accumulate(counts_.begin(), counts_.end(), std::uint64_t{0});
    std::uint64_t seen = 0;
    for (std::size_t i = 0; i + 1 < counts_.size(); ++i) {
      seen += counts_[i];
      if (seen * 100 >= total * percent) return std::min(max_, upper_bound(i));
    }
    return max_;
  }

 private:
  static constexpr std::size_t kBuckets = std::size_t{4} * 38;  // up to nine minutes

  /// The three highest significant bits select the bucket: `shift` gives the power of two, and the
  /// two bits after the leading one give the quarter.
  static std::size_t bucket_of(std::uint64_t nanoseconds) {
    const auto shift = static_cast<std::size_t>(std::bit_width(nanoseconds | 4)) - 3;
    return std::min<std::size_t>(4 * shift + (nanoseconds >> shift), kBuckets - 1);
  }
  static Duration upper_bound(std::size_t bucket) {
    const std::size_t shift = std::max<std::size_t>(bucket / 4, 1) - 1;
    return Duration((bucket - 4 * shift + 1) << shift);
  }

  std::array<std::uint32_t, kBuckets> counts_{};
  Duration max_{0};
};

}  // namespace truss::api
