#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "truss/common/clock.h"

namespace truss::net {

/// Limits the rate at which a connection's streams are reset before their response has begun.
///
/// Later resets are not counted, because that is how clients end every watch and keep-alive stream,
/// and a proxy sends those of all its clients on one connection.
class ResetPolicy {
 public:
  /// A token bucket allows kBurst resets at once, and then one for each kInterval.
  static constexpr int kBurst = 20'000;
  static constexpr Duration kInterval = std::chrono::microseconds(200);

  /// Counts one reset. Returns false for the first reset that exceeds the limit, when the
  /// connection must stop taking new streams. All other calls return true.
  bool accept_reset(MonoTime now) {
    paid_until_ = std::max(paid_until_, now) + kInterval;
    return paid_until_ - now <= kBurst * kInterval || std::exchange(exceeded_, true);
  }

 private:
  MonoTime paid_until_{};  ///< when the bucket is full again
  bool exceeded_ = false;
};

}  // namespace truss::net
