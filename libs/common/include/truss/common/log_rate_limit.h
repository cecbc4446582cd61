#pragma once

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>

#include "truss/common/clock.h"

namespace truss {

/// Bounds the rate of one kind of log line: a short burst, and then one line per interval.
/// Thread: any.
class LogRateLimit {
 public:
  static constexpr int kBurst = 5;
  static constexpr Duration kInterval = std::chrono::seconds(10);

  /// Returns nullopt if the line must be left out. Otherwise returns the number of lines that were
  /// left out since the previous one.
  std::optional<std::uint64_t> admit(MonoTime now) {
    const std::lock_guard lock(mutex_);
    if (refilled_at_ > now + (kBurst - 1) * kInterval) {
      ++suppressed_;
      return std::nullopt;
    }
    refilled_at_ = std::max(refilled_at_, now) + kInterval;
    return std::exchange(suppressed_, 0);
  }

 private:
  std::mutex mutex_;
  MonoTime refilled_at_;  ///< when a whole burst is allowed again
  std::uint64_t suppressed_ = 0;
};

}  // namespace truss
