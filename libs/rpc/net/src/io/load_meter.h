#pragma once

#include <algorithm>

#include "truss/common/clock.h"

namespace truss::net {

/// Decides whether an event loop is saturated, which means that its turns have recently taken more
/// than a fifth of the time.
class LoadMeter {
 public:
  void note_turn(MonoTime start, MonoTime end) {
    if (start - period_start_ > kPeriod) {
      period_start_ = start;
      busy_time_ = {};
    }
    // One long turn is no saturation. The thread may only have waited for a CPU.
    busy_time_ += std::min(end - start, kSaturatedTime / 4);
    if (busy_time_ > kSaturatedTime) saturated_until_ = end + kHoldTime;
  }
  MonoTime saturated_until() const { return saturated_until_; }

 private:
  static constexpr Duration kPeriod = std::chrono::milliseconds(20);
  static constexpr Duration kSaturatedTime = kPeriod / 5;
  static constexpr Duration kHoldTime = std::chrono::milliseconds(100);

  MonoTime period_start_;
  Duration busy_time_{};  ///< since `period_start_`
  MonoTime saturated_until_;
};

}  // namespace truss::net
