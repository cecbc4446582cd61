#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <numeric>
#include <vector>

namespace truss::test_support {

/// The share of the long tests that `scripts/soak` was asked for, in percent (TRUSS_SOAK_PERCENT).
inline std::uint64_t soak_percent() {
  const char* percent = std::getenv("TRUSS_SOAK_PERCENT");
  return percent == nullptr ? 100 : std::max(1ULL, std::strtoull(percent, nullptr, 10));
}

/// How much a test labelled long does: that share of `whole`, at least 1.
inline std::uint64_t soak_share(std::uint64_t whole) {
  return std::max<std::uint64_t>(1, whole * soak_percent() / 100);
}

/// Of what it tries one by one, it tries each so-manyth: an odd number, so that every bit of a byte
/// has its turn.
inline std::uint64_t soak_stride() {
  return (100 / std::min<std::uint64_t>(100, soak_percent())) | 1;
}

/// How many of `whole` seeds or cases a normal test tries: a sixteenth; under `scripts/soak` all.
inline std::uint64_t usual_share(std::uint64_t whole) {
  return std::getenv("TRUSS_SOAK_PERCENT") == nullptr ? (whole + 15) / 16 : whole;
}
/// Likewise for what is tried one by one: an odd step, so that every bit of a byte has its turn.
inline std::uint64_t usual_stride() {
  return std::getenv("TRUSS_SOAK_PERCENT") == nullptr ? 17 : 1;
}

/// Likewise for what is slow and has few points: each third.
inline std::uint64_t usual_short_stride() { return std::min<std::uint64_t>(3, usual_stride()); }

/// Selects the sample of cases that a sweep runs (TRUSS_SWEEP_ROTATION). The default is 0, so that
/// a commit always gets the same result. The nightly run uses another number every day.
inline std::uint64_t rotation() {
  const char* number = std::getenv("TRUSS_SWEEP_ROTATION");
  return number == nullptr ? 0 : std::strtoull(number, nullptr, 10);
}

/// Returns `count` consecutive seeds, which no other rotation uses.
inline std::vector<std::uint64_t> rotated_seeds(std::uint64_t count, std::uint64_t first = 1) {
  std::vector<std::uint64_t> seeds(count);
  std::iota(seeds.begin(), seeds.end(), first + rotation() * count);
  return seeds;
}

/// Returns where a sweep begins that advances by `usual_stride()` or by a multiple of it.
inline std::uint64_t rotated_offset() { return rotation() % usual_stride(); }

}  // namespace truss::test_support
