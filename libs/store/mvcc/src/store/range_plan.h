#pragma once

#include <cstddef>
#include <cstdint>

#include "truss/mvcc/requests.h"

namespace truss::mvcc {

/// How a range request is answered. The results are those of etcd, which fetches, filters, sorts
/// and then truncates. Source: etcdserver/txn/range.go executeRange.
struct RangePlan {
  explicit RangePlan(const RangeRequest& r)
      : filters_create(r.min_create_revision != 0 || r.max_create_revision != 0),
        filtered(filters_create || r.min_mod_revision != 0 || r.max_mod_revision != 0),
        descending(r.sort_order == SortOrder::kDescend) {
    if (r.count_only) {
      filtered = false;
      limit = needed = 0;
      return;
    }
    // An unknown order or target sorts nothing.
    const bool unordered = r.sort_order == SortOrder::kNone;
    const bool known_order = unordered || descending || r.sort_order == SortOrder::kAscend;
    if (known_order && r.sort_target > SortTarget::kKey && r.sort_target <= SortTarget::kValue) {
      sort_target = r.sort_target;
    }
    descending_keys = descending && r.sort_target == SortTarget::kKey;
    if (r.limit <= 0) return;
    limit = static_cast<std::size_t>(r.limit);
    // Without an order and a filter, etcd sorts only the first limit + 1 keys.
    if (!sorts() || (unordered && !filtered)) needed = limit + 1;
  }

  bool sorts() const { return sort_target != SortTarget::kKey; }

  bool filters_create;
  bool filtered;
  bool descending;
  bool descending_keys = false;               ///< The index is scanned backward.
  SortTarget sort_target = SortTarget::kKey;  ///< kKey: the order of the scan is final
  std::size_t limit = SIZE_MAX;               ///< of keys in the response
  std::size_t needed = SIZE_MAX;              ///< The scan ends after this many matching keys.
};

}  // namespace truss::mvcc
