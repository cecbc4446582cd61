#pragma once

#include <algorithm>
#include <cstdint>

#include "truss/apply/vocabulary.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/txn.h"

namespace truss::apply {

/// The limit on the size of the database file. Applied writes count before they reach the file.
/// Thread: any.
class Quota {
 public:
  static constexpr std::int64_t kDefaultBytes = std::int64_t{2} << 30;

  /// A `configured` value of 0 selects the default, and a negative value disables the limit.
  Quota(const mvcc::Backend& backend, std::int64_t configured)
      : backend_(backend), limit_(configured == 0 ? kDefaultBytes : configured) {}

  /// Whether an operation that may add `cost` bytes still fits. Cost 0 always does.
  bool available(std::int64_t cost) const {
    if (limit_ < 0 || cost == 0) return true;
    return static_cast<std::int64_t>(backend_.expected_size().size_bytes) + cost < limit_;
  }
  /// Returns the bytes that the database can still take, counting its free pages.
  std::uint64_t headroom() const {
    if (limit_ < 0) return UINT64_MAX;
    const auto limit = static_cast<std::uint64_t>(limit_);
    return limit - std::min(limit, backend_.expected_size().in_use_bytes);
  }
  /// Returns the bytes that a transaction may add at this compatibility level. All members of a
  /// cluster must compute the same value.
  static std::int64_t cost(const mvcc::TxnRequest& request, CompatLevel level) {
    return mvcc::txn_cost(request, level >= CompatLevel::k35);
  }
  /// Returns the limit in effect, which is negative if there is none.
  std::int64_t limit_bytes() const { return limit_; }

 private:
  const mvcc::Backend& backend_;
  const std::int64_t limit_;
};

}  // namespace truss::apply
