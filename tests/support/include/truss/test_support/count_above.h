#pragma once

#include <chrono>
#include <cstdint>

namespace truss::test_support {

/// Returns how many values of a measure::Histogram exceed `bound`, to the precision of a bucket.
template <class Histogram>
std::uint64_t count_above(const Histogram& histogram, std::chrono::nanoseconds bound) {
  std::uint64_t count = 0;
  for (const auto& bucket : histogram.buckets()) {
    if (bucket.low_ns > static_cast<std::uint64_t>(bound.count())) count += bucket.count;
  }
  return count;
}

}  // namespace truss::test_support
