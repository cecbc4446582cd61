#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

#include "truss/common/clock.h"

namespace truss::bolt {

/// Decides how many bytes of a commit the device gets at a time.
///
/// A sync of a WAL on the same device waits behind one step, and each step costs the commit one
/// round trip to the device. A step is therefore a few times the bandwidth-delay product. The delay
/// includes the time behind other writers, so a busy WAL cannot starve the commits.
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
    // A short write spends most of its time on the latency, and says little about the bandwidth.
    if (rate > rate_ || took > step_time()) rate_ = std::min(rate, kMaxRate);
  }

  std::uint64_t step_bytes() const {
    return std::max(kMinStepBytes, static_cast<std::uint64_t>(rate_ * seconds(step_time())));
  }

 private:
  /// In bytes per second. The limit keeps the steps small on a fast device.
  static constexpr double kMaxRate = 128 << 20;

  static double seconds(Duration time) { return std::chrono::duration<double>(time).count(); }
  /// A single slow sync does not enlarge the steps.
  Duration step_time() const { return 4 * std::ranges::min(latencies_); }

  std::array<Duration, 2> latencies_{};  ///< the newest first
  std::uint64_t count_ = 0;
  double rate_ = kMaxRate;
};

}  // namespace truss::bolt
