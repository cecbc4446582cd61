#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "remote/control.h"

namespace truss::peertool {

/// Chooses the sizes of consecutive snapshots, so that the last one shows a link's sustained rate.
///
/// Snapshots grow until one lasts so long that TCP's slow start no longer matters. That one may
/// have profited from the burst allowance of a rate limiter, so further ones follow until the rate
/// stops changing. A rate that rises has profited from an allowance that grew during a stall.
class SnapshotSearch {
 public:
  /// `length` is the time that the last transfer should take.
  explicit SnapshotSearch(Duration length) : length_(length) {}

  /// Returns the size to send, or nullopt if the last transfer is the result.
  std::optional<std::uint64_t> next_bytes() const { return next_; }

  /// Whether the last two transfers were long, and had about the same rate.
  bool settled() const { return settled_; }

  /// Records the time that the snapshot of next_bytes() took.
  void add(Duration took) {
    const auto bytes = static_cast<double>(next_.value_or(0));
    // `full` is the size that this transfer's rate would carry in `length_`.
    const double full = bytes * (std::chrono::duration<double>(length_) / took);
    const bool is_long = took > length_ / 3 || next_ == control::kMaxSnapshotBytes;
    settled_ = is_long && long_transfers_ > 0 && full > 0.95 * previous_full_ &&
               full < 1.1 * previous_full_;
    if (is_long || long_transfers_ > 0) ++long_transfers_;
    previous_full_ = full;
    // A transfer beyond a rate limiter's burst allowance takes long, so the size grows in small
    // steps.
    const double wanted = std::min(4 * bytes, long_transfers_ > 0 ? full : full / 2);
    next_ = static_cast<std::uint64_t>(
        std::clamp(wanted, 1.0, static_cast<double>(control::kMaxSnapshotBytes)));
    if (settled_ || long_transfers_ == kMaxLongTransfers) next_.reset();
  }

 private:
  static constexpr int kMaxLongTransfers = 4;

  const Duration length_;
  std::optional<std::uint64_t> next_ = 64U << 10;
  double previous_full_ = 0;  ///< the bytes that the previous transfer's rate carries in `length_`
  int long_transfers_ = 0;
  bool settled_ = false;
};

}  // namespace truss::peertool
