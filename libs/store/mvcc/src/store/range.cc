#include <algorithm>

#include "store/store_impl.h"
#include "truss/common/go_sort.h"

/// Range: look-up in the index, values from a view, then filters, sort and cut in etcd's order.
namespace truss::mvcc {
namespace {

constexpr std::size_t kAllKeys = SIZE_MAX;

}  // namespace

template <class Visit>
bool Store::Impl::visit_in_slices(ReadLock& lock, std::optional<Pin>& pin, const KeyRange& range,
                                  std::int64_t at, Visit&& visit) {
  const std::uint64_t database = generation;
  auto next = index.visit_some(range, at, options.lookup_slice, visit);
  while (next) {
    if (!pin) pin.emplace(*this, at);
    lock.unlock();
    lock.lock();
    if (generation != database) return false;
    next = index.visit_some({*next, range.end}, at, options.lookup_slice, visit);
  }
  return true;
}

void Store::Impl::find_key(ByteView key, std::int64_t at, Found& found) const {
  const KeyEntry* entry = index.find(key);
  const KeyEntry::Item* item = entry ? entry->live_at(at) : nullptr;
  if (item == nullptr) return;
  found.revisions.push_back(item->revision());
  found.count = 1;
}

bool Store::Impl::find(ReadLock& lock, std::optional<Pin>& pin, const KeyRange& range,
                       std::int64_t at, std::size_t most, Found& found) {
  if (range.single()) {
    find_key(range.key, at, found);
    return true;
  }
  const auto known = most == kAllKeys ? std::nullopt : index.count(range, at);
  found.count = known.value_or(0);
  if (known && most == 0) return true;
  if (known) found.revisions.reserve(std::min(most, static_cast<std::size_t>(*known)));
  const auto note = [&](const KeyEntry&, const KeyEntry::Item& item) {
    if (!known) ++found.count;
    if (found.revisions.size() < most) found.revisions.push_back(item.revision());
    return !known || found.revisions.size() < most;
  };
  return visit_in_slices(lock, pin, range, at, note);
}

Result<std::int64_t> Store::Impl::read_revision_locked(std::int64_t wanted,
                                                       std::int64_t now) const {
  if (wanted > now) return Unexpected(errors::future_revision());
  const std::int64_t at = wanted <= 0 ? now : wanted;
  // A reader pinned at `now` may read there whatever was compacted since.
  if (at < compacted && wanted > 0) return Unexpected(errors::compacted());
  return at;
}

namespace {

bool has_filter(const RangeRequest& r) {
  return r.min_mod_revision != 0 || r.max_mod_revision != 0 || r.min_create_revision != 0 ||
         r.max_create_revision != 0;
}

/// How many of the first keys to fetch. One more than the limit tells `more`.
std::size_t fetch_limit(const RangeRequest& r) {
  if (r.count_only) return 0;
  if (r.limit <= 0 || r.sort_order != SortOrder::kNone || has_filter(r)) return kAllKeys;
  return static_cast<std::size_t>(r.limit) + 1;
}

bool passes(const RangeRequest& r, const schema::KeyValueView& kv) {
  return (r.min_mod_revision == 0 || kv.mod_revision >= r.min_mod_revision) &&
         (r.max_mod_revision == 0 || kv.mod_revision <= r.max_mod_revision) &&
         (r.min_create_revision == 0 || kv.create_revision >= r.min_create_revision) &&
         (r.max_create_revision == 0 || kv.create_revision <= r.max_create_revision);
}

void sort(const RangeRequest& r, GoRelease go, std::vector<KeyValue>& kvs) {
  SortOrder order = r.sort_order;
  // etcd: another target without an order means ascending.
  if (order == SortOrder::kNone && r.sort_target != SortTarget::kKey) order = SortOrder::kAscend;
  if (order != SortOrder::kAscend && order != SortOrder::kDescend) return;
  const bool descend = order == SortOrder::kDescend;
  const auto sort_by = [&](auto field) {
    const auto less = [&](const KeyValue& a, const KeyValue& b) {
      return descend ? b.kv.*field < a.kv.*field : a.kv.*field < b.kv.*field;
    };
    go_sort(kvs, less, go);
  };
  using View = schema::KeyValueView;
  switch (r.sort_target) {
    case SortTarget::kKey:
      if (descend) std::reverse(kvs.begin(), kvs.end());  // found in key order
      return;
    case SortTarget::kVersion:
      return sort_by(&View::version);
    case SortTarget::kCreate:
      return sort_by(&View::create_revision);
    case SortTarget::kMod:
      return sort_by(&View::mod_revision);
    case SortTarget::kValue:
      return sort_by(&View::value);
  }
}

void strip_values(std::vector<KeyValue>& kvs) {
  for (KeyValue& kv : kvs) {
    if (kv->value.empty()) continue;
    schema::KeyValueView bare = kv.kv;
    bare.value = {};
    kv = KeyValue::encode(bare);
  }
}

void finish(const RangeRequest& request, cluster::CompatLevel level, RangeResult& result) {
  using enum cluster::CompatLevel;
  if (has_filter(request))
    std::erase_if(result.kvs, [&](const KeyValue& kv) { return !passes(request, kv.kv); });
  sort(request, level == k34 ? GoRelease::k119 : GoRelease::kCurrent, result.kvs);
  if (request.limit > 0 && result.kvs.size() > static_cast<std::size_t>(request.limit)) {
    result.kvs.resize(static_cast<std::size_t>(request.limit));
    result.more = true;
  }
  if (request.keys_only) strip_values(result.kvs);
}

}  // namespace

std::int64_t Store::live_keys(ByteView key, ByteView range_end) const {
  const std::shared_lock lock(impl_->mutex);
  return impl_->index.count({key, range_end}, impl_->current).value_or(0);
}

Result<RangeResult> Store::Impl::range(const RangeRequest& request, std::int64_t now,
                                       Values values) {
  counters.ranges.fetch_add(1, std::memory_order_relaxed);
  RangeResult result;
  std::optional<Pin> pin;  // let go after the lock
  ReadLock lock(mutex);
  result.revision = now > 0 ? now : current;
  TRUSS_ASSIGN(const std::int64_t at, read_revision_locked(request.revision, result.revision));
  Found found;
  if (!find(lock, pin, {request.key, request.range_end}, at, fetch_limit(request), found)) {
    lock.unlock();
    return this->range(request, now, values);
  }
  result.count = found.count;
  const auto& revisions = found.revisions;
  if (request.count_only || revisions.empty()) return result;
  const Revision oldest = *std::min_element(revisions.begin(), revisions.end());
  TRUSS_ASSIGN(ReadView view, backend->view(oldest));
  lock.unlock();
  if (values == Values::kInPlace) {
    TRUSS_ASSIGN(result.pages, view.fetch_in_place(revisions, result.kvs));
  } else {
    TRUSS_TRY(view.fetch(revisions, result.kvs));
  }
  finish(request, options.level, result);
  return result;
}

}  // namespace truss::mvcc
