#include "truss/mvcc/cost.h"

#include <algorithm>

#include "store/range_plan.h"
#include "store/store_impl.h"
#include "truss/mvcc/compare.h"

namespace truss::mvcc {
namespace {

constexpr std::int64_t kLatestRevision = INT64_MAX;  // as a revision to read at, sees all changes
/// The limit for the shortcut of estimate_cost_quickly().
constexpr std::int64_t kSmallRecordBytes = 16 << 10;

std::int64_t as_signed(std::uint64_t number) { return static_cast<std::int64_t>(number); }

RangeExtent extent_of(const Store& store, const KeyRange& range, std::int64_t at = kLatestRevision,
                      std::size_t most = SIZE_MAX, bool descending = false) {
  const Store::Impl& impl = Store::Impl::of(store);
  const std::shared_lock lock(impl.mutex);
  return impl.index.measure(range, at, most, descending);
}

Cost compare_cost(const Store& store, const Compare& compare) {
  // A compare of one key's revision or version is the most common request, and needs no lookup.
  if (compare.range_end.empty() && !may_need_record(compare)) return {.keys_scanned = 1};
  const RangeExtent extent = extent_of(store, {compare.key, compare.range_end});
  if (!may_need_record(compare)) return {.keys_scanned = as_signed(extent.scanned)};
  return {.keys_scanned = as_signed(extent.scanned),
          .keys_returned = as_signed(extent.keys),
          .bytes_examined = as_signed(extent.bytes)};
}

Cost larger_of(const Cost& a, const Cost& b) {
  return {std::max(a.keys_scanned, b.keys_scanned), std::max(a.keys_returned, b.keys_returned),
          std::max(a.bytes_returned, b.bytes_returned), std::max(a.keys_written, b.keys_written),
          std::max(a.bytes_examined, b.bytes_examined)};
}

/// Adds up the operations of a transaction, whose reads may also return what it has just put.
struct TxnEstimate {
  void add(const TxnRequest& txn) {
    for (const Compare& compare : txn.compare) total += compare_cost(*store, compare);
    // Only one branch runs, so each field takes the larger of the two estimates.
    TxnEstimate failure = *this;
    for (const RequestOp& op : txn.success) add(op);
    for (const RequestOp& op : txn.failure) failure.add(op);
    total = larger_of(total, failure.total);
    own_puts = larger_of(own_puts, failure.own_puts);
  }

  void add(const RequestOp& op) {
    if (const auto* range = std::get_if<RangeRequest>(&op.op)) {
      total += estimate_cost(*store, *range);
      if (!range->count_only) total += own_puts;
    } else if (const auto* put = std::get_if<PutRequest>(&op.op)) {
      const Cost cost = estimate_cost(*store, *put);
      const auto bytes = as_signed(put->key.size() + put->value.size() + kRecordOverheadBytes);
      total += cost;
      own_puts += Cost{1, 1, bytes + cost.bytes_examined};
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op.op)) {
      total += estimate_cost(*store, *erase);
    } else if (const auto* nested = std::get_if<TxnRequest>(&op.op)) {
      add(*nested);
    }
  }

  const Store* store;
  Cost total{};
  Cost own_puts{};  ///< the cost of reading all keys that this transaction has put so far
};

}  // namespace

Cost& Cost::operator+=(const Cost& other) {
  keys_scanned += other.keys_scanned;
  keys_returned += other.keys_returned;
  bytes_returned += other.bytes_returned;
  keys_written += other.keys_written;
  bytes_examined += other.bytes_examined;
  return *this;
}

Cost estimate_cost(const Store& store, const RangeRequest& request) {
  const RangePlan plan(request);
  const RangeExtent extent =
      extent_of(store, {request.key, request.range_end},
                request.revision > 0 ? request.revision : kLatestRevision,
                plan.filtered ? SIZE_MAX : plan.needed, plan.descending_keys);
  Cost cost{.keys_scanned = as_signed(extent.scanned + extent.counting)};
  const std::uint64_t keys = std::min<std::uint64_t>(extent.keys, plan.limit);
  const std::uint64_t largest =
      request.keys_only ? extent.longest_key + kRecordOverheadBytes : extent.largest_record;
  cost.keys_returned = as_signed(keys);
  cost.bytes_returned = as_signed(std::min(extent.bytes, keys * largest));
  if (plan.sort_target == SortTarget::kValue) {
    cost +=
        Cost{.keys_returned = as_signed(extent.keys), .bytes_examined = as_signed(extent.bytes)};
  }
  return cost;
}

/// Charges a read of one key for the store's largest record, if that is small, to save a search.
Cost estimate_cost_quickly(const Store& store, const RangeRequest& request) {
  if (request.range_end.empty()) {
    const Store::Impl& impl = Store::Impl::of(store);
    const std::shared_lock lock(impl.mutex);
    const std::int64_t largest = as_signed(impl.index.largest_record());
    if (largest <= kSmallRecordBytes)
      return {.keys_scanned = 1, .keys_returned = 1, .bytes_returned = largest};
  }
  return estimate_cost(store, request);
}

Cost estimate_cost(const Store& store, const PutRequest& request) {
  Cost cost{.keys_written = 1};
  if (request.prev_kv || request.ignore_value || request.ignore_lease) {
    cost += estimate_cost(store, RangeRequest{.key = request.key});
    if (request.ignore_value || request.ignore_lease) cost.bytes_examined = cost.bytes_returned;
    if (!request.prev_kv) cost.bytes_returned = 0;
  }
  return cost;
}

Cost estimate_cost(const Store& store, const DeleteRangeRequest& request) {
  const RangeExtent extent = extent_of(store, {request.key, request.range_end});
  Cost cost{.keys_scanned = as_signed(extent.scanned), .keys_written = as_signed(extent.keys)};
  if (request.prev_kv) {
    cost += Cost{as_signed(extent.scanned), as_signed(extent.keys), as_signed(extent.bytes)};
  }
  return cost;
}

Cost estimate_cost(const Store& store, const TxnRequest& request) {
  TxnEstimate estimate{&store};
  estimate.add(request);
  return estimate.total;
}

}  // namespace truss::mvcc
