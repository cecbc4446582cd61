#pragma once

#include <algorithm>
#include <cstdint>

#include "truss/apply/vocabulary.h"
#include "truss/mvcc/backend.h"
#include "truss/mvcc/store.h"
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

  /// Announces that the caller shrinks the file whenever it reaches the limit. The file may then
  /// grow to twice the limit, while its data fits or a compaction of `store` is still removing
  /// data. Call it before any other thread uses this object.
  void expect_shrinking(const mvcc::Store& store) { shrinking_store_ = &store; }
  bool expects_shrinking() const { return shrinking_store_ != nullptr; }

  /// Whether an operation that may add `cost` bytes is allowed. Cost 0 always is.
  bool available(std::int64_t cost) const {
    if (cost == 0 || file_fits(cost)) return true;
    return expects_shrinking() && file_fits(cost - limit_) && data_may_fit(cost);
  }
  /// Whether the file, including its free pages, stays below the limit with `cost` more bytes.
  bool file_fits(std::int64_t cost) const {
    return limit_ < 0 ||
           static_cast<std::int64_t>(backend_.expected_size().size_bytes) + cost < limit_;
  }
  /// Whether the pages in use stay below the limit with `cost` more bytes, or may do so after the
  /// running compaction. It requires expects_shrinking().
  bool data_may_fit(std::int64_t cost) const {
    // In the opposite order, a compaction could end between the two checks.
    return shrinking_store_->compacting() || static_cast<std::uint64_t>(cost) < headroom();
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
  const mvcc::Store* shrinking_store_ = nullptr;
};

}  // namespace truss::apply
