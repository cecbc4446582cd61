#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

#include "truss/common/clock.h"

namespace truss::bolt {

/// A commit writes its pages to the device in steps. This class chooses the size of a step.
///
/// A WAL sync on the same device waits for the current step, which favors small steps. Each step
/// costs the commit one round trip, which favors large ones. A step is therefore four times the
/// bandwidth-delay product. The measured delay includes waiting for other writers, so the steps
/// grow under a busy WAL, which then cannot starve the commits.
class WriteBackPace {
 public:
  /// Cloud volumes count a write of up to this size as one operation.
  static constexpr std::uint64_t kOperationBytes = 256 << 10;
  static constexpr std::uint64_t kMinStepBytes = 2 * kOperationBytes;

  /// Records how long the sync of a single page took.
  void note_latency(Duration took) { latencies_ = {took, count_++ == 0 ? took : latencies_[0]}; }

  /// Records how long the device took to write `bytes`.
  void note_write(std::uint64_t bytes, Duration took) {
    if (bytes < kMinStepBytes) return;
    const double rate = static_cast<double>(bytes) / std::max(seconds(took), 1e-6);
    // A write shorter than step_time() is dominated by latency, so it may only raise the estimate.
    if (rate > rate_ || took > step_time()) rate_ = std::min(rate, kMaxRate);
  }

  std::uint64_t step_bytes() const {
    return std::max(kMinStepBytes, static_cast<std::uint64_t>(rate_ * seconds(step_time())));
  }

 private:
  /// In bytes per second. The limit keeps the steps small on a fast device.
  static constexpr double kMaxRate = 128 << 20;

  static double seconds(Duration time) { return std::chrono::duration<double>(time).count(); }
  /// Uses the lower of the last two latencies, so that a single slow sync does not enlarge the
  /// steps.
  Duration step_time() const { return 4 * std::ranges::min(latencies_); }

  std::array<Duration, 2> latencies_{};  ///< the newest first
  std::uint64_t count_ = 0;
  double rate_ = kMaxRate;
};

}  // namespace truss::bolt
