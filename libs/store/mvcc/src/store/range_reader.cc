#include "store/range_reader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "truss/common/coding.h"
#include "truss/common/go_sort.h"
#include "truss/mvcc/compare.h"

/// Executes a range or compare in the key index, and releases the store's lock after each slice of
/// keys. Meanwhile, `pin_` keeps compactions from freeing the entries. In read(), collect() finds
/// the matching keys, and notes in `missing` those whose filter or sort field the index lacks.
/// complete_matches() fetches these records. After the sort and the limit, load_keys() or
/// load_values() builds the result.
namespace truss::mvcc {
namespace {

/// How many entries ahead a loop prefetches into the CPU cache.
constexpr std::size_t kPrefetchedEntries = 12;
/// A count examines this many entries before it tries the log of creations and deletions.
constexpr std::size_t kFirstCountSlice = 128;
/// A compare may fail at its first key, so its slices start small.
constexpr std::size_t kFirstCompareSlice = 4;
/// The most bytes of keys that are copied before writers are let in.
constexpr std::size_t kKeyBytesPerSlice = 256 << 10;

/// A key list copies a whole slice of keys under the lock, so it leaves longer keys to read().
constexpr std::size_t kLongestListedKey = 1 << 10;
/// The most bytes that a listed key needs for its tags, lengths and numbers.
constexpr std::size_t kListedKeyOverheadBytes = 64;
/// The protobuf tag of RangeResponse.kvs: field 2, length-delimited.
constexpr char kKvsTag = 2 << 3 | 2;

/// A bound of 0 means no limit.
bool within(std::int64_t revision, std::int64_t min, std::int64_t max) {
  return (min == 0 || revision >= min) && (max == 0 || revision <= max);
}

bool passes_create_filter(const RangeRequest& request, const schema::KeyValueView& kv) {
  return within(kv.create_revision, request.min_create_revision, request.max_create_revision);
}

std::int64_t sort_field(SortTarget target, const schema::KeyValueView& kv) {
  if (target == SortTarget::kVersion) return kv.version;
  return target == SortTarget::kCreate ? kv.create_revision : kv.mod_revision;
}

/// Returns everything but the value of a record, if the index has it.
std::optional<schema::KeyValueView> without_value(const KeyEntry& entry,
                                                  const KeyEntry::Item& item) {
  auto kv = entry.describe(item);
  // Every path returns `kv`, because GCC's copy of it would cost a third of a keys-only range.
  if (!kv || !item.leased) return kv;
  kv->lease = entry.lease_of(item).value_or(0);
  if (kv->lease == 0) kv.reset();
  return kv;
}

/// Returns nullopt if the index lacks the compared field, so that the record must be fetched.
std::optional<schema::KeyValueView> compared_fields(const Compare& compare, const KeyEntry& entry,
                                                    const KeyEntry::Item& item) {
  if (compare.target == CompareTarget::kValue) return std::nullopt;
  return compare.target == CompareTarget::kLease ? without_value(entry, item)
                                                 : entry.describe(item);
}

}  // namespace

void RangeReader::unlock() {
  if (!lock_.owns_lock()) return;
  if (!pin_) pin_.emplace(store_, at_.main);
  lock_.unlock();
}

Result<> RangeReader::lock() {
  if (!lock_.owns_lock()) lock_.lock();
  if (store_.generation == database_) return {};
  return fail(Code::kAborted, "the database was replaced during a read");
}

Result<> RangeReader::relock() {
  unlock();
  return lock();
}

Result<> RangeReader::fetch_records(std::span<const Revision> revisions) {
  const Revision oldest = std::ranges::min(revisions);
  TRUSS_TRY(lock());
  TRUSS_ASSIGN(ReadView view, store_.backend->view(oldest));
  unlock();
  records_.clear();
  values_fetched_ += std::ssize(revisions);
  TRUSS_ASSIGN(pages_, view.fetch_in_place(revisions, records_));
  return {};
}

template <class Visit>
bool RangeReader::visit_slice(IndexScan& scan, std::size_t most, Visit&& visit) {
  store_.index.next(scan, std::min(most, slice_keys()), slice_);
  const std::span<KeyEntry* const> entries(slice_.data(), slice_.size());
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (i + kPrefetchedEntries < entries.size()) {
      prefetch_entry(entries[i + kPrefetchedEntries]);
      entries[i + kPrefetchedEntries / 2]->prefetch_last();
    }
    ++keys_scanned_;
    const KeyEntry::Item* item = entries[i]->live_at(at_);
    if (item != nullptr && !visit(*entries[i], *item)) return false;
  }
  return true;
}

/// The tree counts a subtree without visiting it if no key in it was created or deleted since the
/// revision.
void RangeReader::count_slice(IndexScan& scan, std::size_t most) {
  visit_slice(scan, most, [&](const KeyEntry&, const KeyEntry::Item&) {
    ++scan.counted;
    return true;
  });
}

Result<std::int64_t> RangeReader::count_rest(IndexScan scan) {
  while (!scan.done) {
    TRUSS_TRY(relock());
    count_slice(scan, slice_keys());
  }
  return scan.counted;
}

/// If one slice does not finish the count, two shortcuts are tried before the scan continues: the
/// index's log of creations and deletions, and the count of a list's previous page.
Result<std::int64_t> RangeReader::count(const KeyRange& range) {
  IndexScan scan{.range = range, .at = at_, .count = true};
  count_slice(scan, kFirstCountSlice);
  if (scan.done) return scan.counted;
  const KeyIndex& index = store_.index;
  if (const auto logged = index.count(range, at_)) {
    keys_scanned_ += index.generations().since(at_).transform(std::ranges::ssize).value_or(0);
    return *logged;
  }
  if (at_ > end_of_revision(store_.current) || at_ != end_of_revision(at_.main))
    return count_rest(std::move(scan));
  const auto wider = store_.recent_counts.around(range, at_.main);
  if (wider && wider->first == wider->end) return wider->count;
  const bool subtracts =
      wider && index.entries_in({wider->first, wider->end}) < index.entries_in(range);
  if (subtracts) scan = {.range = {wider->first, wider->end}, .at = at_, .count = true};
  TRUSS_ASSIGN(const std::int64_t counted, count_rest(std::move(scan)));
  const std::int64_t keys = subtracts ? wider->count - counted : counted;
  store_.recent_counts.add(range, at_.main, keys);
  return keys;
}

/// The second key shows whether there are more. If both were created in one revision, the result
/// depends on how Go sorts all matches.
bool RangeReader::collect_first_created(const RangeRequest& request, const RangePlan& plan,
                                        std::optional<CreationOrder>& order) {
  if (plan.sort_target != SortTarget::kCreate || plan.limit != 1 || plan.needed != SIZE_MAX ||
      request.min_mod_revision != 0 || request.max_mod_revision != 0)
    return false;
  const KeyRange range{request.key, request.range_end};
  const KeyIndex& index = store_.index;
  const auto keys =
      static_cast<std::size_t>(index.count(range, index.generations().newest()).value_or(0));
  if (keys < CreationOrders::kMinKeys) return false;
  const CreationQuery query{
      .at = at_,
      .least = request.min_create_revision,
      .most = request.max_create_revision != 0 ? request.max_create_revision : INT64_MAX,
      .descending = plan.descending};
  const auto [first, wants_order] = store_.creation_orders.first(range, index.generations(), query);
  if (wants_order && keys <= CreationOrders::kMaxKeys && index.generations().since(at_))
    order.emplace(std::min(at_, index.generations().newest()));
  if (!first || (first->size() == 2 && first->front().created == first->back().created))
    return false;
  for (const CreatedKey& key : *first) matches_.push_back({key.entry, key.created});
  return true;
}

/// Fills `matches_`, and returns the number of keys in the whole range.
Result<std::int64_t> RangeReader::collect(const RangeRequest& request, const RangePlan& plan,
                                          Missing& missing) {
  const KeyRange range{request.key, request.range_end};
  if (plan.needed == 0) return count(range);
  std::optional<CreationOrder> order;
  if (collect_first_created(request, plan, order)) return count(range);
  const bool by_value = plan.sort_target == SortTarget::kValue;
  const bool needs_create_or_version = plan.filters_create ||
                                       plan.sort_target == SortTarget::kVersion ||
                                       plan.sort_target == SortTarget::kCreate;
  std::int64_t live = 0;
  std::size_t passed = 0;  // matches that are certain to pass all filters
  const auto consider = [&](const KeyEntry& entry, const KeyEntry::Item& item) {
    ++live;
    if (!within(item.main, request.min_mod_revision, request.max_mod_revision)) return true;
    const std::optional<schema::KeyValueView> kv =
        needs_create_or_version ? entry.describe(item)
                                : schema::KeyValueView{.mod_revision = item.main};
    if (order) kv ? order->add({kv->create_revision, &entry}) : order.reset();
    if (kv && !passes_create_filter(request, *kv)) return true;
    if (!kv || by_value) missing.add(matches_.size(), item);
    matches_.push_back({&entry, kv ? sort_field(plan.sort_target, *kv) : 0});
    if (kv || !plan.filters_create) ++passed;
    return passed < plan.needed;
  };
  IndexScan scan{.range = range, .at = at_, .descending = plan.descending_keys};
  for (std::size_t most = std::min(plan.needed, slice_keys());;
       most = std::min(2 * most, slice_keys())) {
    if (!visit_slice(scan, most, consider)) return range.single() ? live : count(range);
    if (scan.done) {
      if (order) store_.creation_orders.keep(range, *std::move(order));
      return live;
    }
    unlock();
    // A large list is moved to more memory here, while writers can run.
    if (matches_.capacity() < matches_.size() + 2 * most) {
      matches_.reserve(4 * matches_.size() + 2 * most);
    }
    TRUSS_TRY(lock());
  }
}

/// Filters and orders the matches that the index could not decide.
Result<> RangeReader::complete_matches(const RangeRequest& request, const RangePlan& plan,
                                       const Missing& missing) {
  TRUSS_TRY(fetch_records(missing.revisions));
  for (std::size_t i = 0; i < records_.size(); ++i) {
    Match& match = matches_[missing.positions[i]];
    if (!passes_create_filter(request, records_[i].kv)) match.entry = nullptr;
    // To sort by value, `order` is the position of the record in `records_`.
    match.order = plan.sort_target == SortTarget::kValue
                      ? static_cast<std::int64_t>(i)
                      : sort_field(plan.sort_target, records_[i].kv);
  }
  const auto rejected = [](const Match& match) { return match.entry == nullptr; };
  matches_.erase(std::remove_if(matches_.begin(), matches_.end(), rejected), matches_.end());
  return {};
}

/// Leaves the first `plan.limit` matches in etcd's order. Go's sort is not stable, so which of
/// several equal keys come first depends on all matches.
void RangeReader::sort_matches(const RangePlan& plan) {
  unlock();
  const Match* all = matches_.data();
  const auto less_by = [&](auto field) -> LessByPosition {
    if (plan.descending)
      return [field](std::size_t a, std::size_t b) { return field(b) < field(a); };
    return [field](std::size_t a, std::size_t b) { return field(a) < field(b); };
  };
  const auto value = [&](std::size_t i) {
    return records_[static_cast<std::size_t>(all[i].order)]->value;
  };
  const LessByPosition less = plan.sort_target == SortTarget::kValue
                                  ? less_by(value)
                                  : less_by([all](std::size_t i) { return all[i].order; });
  const GoRelease go =
      store_.options.level == cluster::CompatLevel::k34 ? GoRelease::k119 : GoRelease::kCurrent;
  decltype(matches_) sorted;
  for (const std::size_t from : go_sort_order(matches_.size(), less, go, plan.limit)) {
    sorted.push_back(all[from]);
  }
  matches_ = std::move(sorted);
}

const KeyEntry::Item& RangeReader::item_of(std::size_t match) const {
  if (match + kPrefetchedEntries < matches_.size()) {
    prefetch_entry(matches_[match + kPrefetchedEntries].entry);
  }
  return *matches_[match].entry->live_at(at_);
}

Result<> RangeReader::load_values(Store::Impl::Values values, RangeResult& result) {
  Revisions revisions;
  revisions.reserve(matches_.size());
  Revision oldest = at_;
  TRUSS_TRY(lock());
  for (std::size_t i = 0, until = slice_keys(); i < matches_.size(); ++i) {
    if (i == until) {
      TRUSS_TRY(relock());
      until += slice_keys();
    }
    oldest = std::min(oldest, revisions.emplace_back(item_of(i).revision()));
  }
  TRUSS_ASSIGN(ReadView view, store_.backend->view(oldest));
  lock_.unlock();  // No entry is used from here on, so no pin is needed.
  values_fetched_ += std::ssize(revisions);
  if (values == Store::Impl::Values::kOwned) return view.fetch(revisions, result.kvs);
  TRUSS_ASSIGN(result.pages, view.fetch_in_place(revisions, result.kvs));
  return {};
}

void RangeReader::encode_keys(std::vector<KeyValue>& kvs, Missing& missing) const {
  const std::size_t first = kvs.size();
  const std::size_t last = std::min(matches_.size(), first + slice_keys());
  std::size_t bytes = 0;
  for (std::size_t i = first; i < last && bytes < kKeyBytesPerSlice; ++i) {
    const KeyEntry::Item& item = item_of(i);
    const auto kv = without_value(*matches_[i].entry, item);
    if (!kv) missing.add(i, item);
    bytes += schema::key_value_size(kvs.emplace_back().kv = kv.value_or(schema::KeyValueView()));
  }
  const std::span<KeyValue> added = std::span(kvs).subspan(first);
  const SharedBytes block = SharedBytes::build(bytes, [&](char* out) {
    for (KeyValue& kv : added) {
      const char* begin = std::exchange(out, schema::write_key_value(out, kv.kv));
      kv.record = ByteView(begin, static_cast<std::size_t>(out - begin));
      // The key is the record's first field. It must not point into the index any longer.
      const std::size_t size = kv->key.size();
      kv.kv.key = size == 0 ? ByteView() : kv.record.substr(1 + varint_size(size), size);
    }
  });
  for (KeyValue& kv : added) kv.owner = block;
}

Result<> RangeReader::load_keys(std::vector<KeyValue>& kvs) {
  kvs.reserve(matches_.size());
  Missing missing;
  while (kvs.size() < matches_.size()) {
    TRUSS_TRY(kvs.empty() ? lock() : relock());
    encode_keys(kvs, missing);
  }
  if (missing.positions.empty()) return {};
  TRUSS_TRY(fetch_records(missing.revisions));
  for (std::size_t i = 0; i < records_.size(); ++i) {
    records_[i].kv.value = {};
    kvs[missing.positions[i]] = KeyValue::encode(records_[i].kv);
  }
  return {};
}

Result<RangeResult> RangeReader::read(const RangeRequest& request, Store::Impl::Values values) {
  const RangePlan plan(request);
  RangeResult result;
  Missing missing;
  TRUSS_ASSIGN(result.count, collect(request, plan, missing));
  if (!missing.positions.empty()) TRUSS_TRY(complete_matches(request, plan, missing));
  result.more = matches_.size() > plan.limit;
  if (plan.sorts() && matches_.size() > 1) sort_matches(plan);
  if (matches_.size() > plan.limit) matches_.resize(plan.limit);
  if (plan.sort_target == SortTarget::kValue && !request.keys_only &&
      values == Store::Impl::Values::kInPlace) {
    // The sort has already fetched the records.
    result.kvs.reserve(matches_.size());
    for (const Match& match : matches_)
      result.kvs.push_back(std::move(records_[static_cast<std::size_t>(match.order)]));
    result.pages = std::move(pages_);
  } else if (!matches_.empty()) {
    TRUSS_TRY(request.keys_only ? load_keys(result.kvs) : load_values(values, result));
  }
  if (lock_.owns_lock()) lock_.unlock();  // Freeing the records can take long.
  result.keys_scanned = keys_scanned_;
  result.values_fetched = values_fetched_;
  return result;
}

/// Encodes a keys-only response directly from the index. Returns nullopt if read() must be used.
std::optional<KeyList> RangeReader::list_keys(const RangeRequest& request, const RangePlan& plan) {
  KeyList list;
  std::string block;
  std::size_t used = 0;
  const auto add = [&](const KeyEntry& entry, const KeyEntry::Item& item) {
    list.more = std::cmp_equal(list.count, plan.limit);
    const auto kv = without_value(entry, item);
    if (list.more || !kv || kv->key.size() > kLongestListedKey) return false;
    const std::size_t needed = used + kv->key.size() + kListedKeyOverheadBytes;
    if (block.size() < needed) block.resize(2 * needed);
    char* out = block.data() + used;
    *out++ = kKvsTag;
    out = schema::write_key_value(write_varint(out, schema::key_value_size(*kv)), *kv);
    used = static_cast<std::size_t>(out - block.data());
    ++list.count;
    return true;
  };
  IndexScan scan{
      .range = {request.key, request.range_end}, .at = at_, .descending = plan.descending_keys};
  while (!scan.done && !list.more) {
    if (!list.blocks.empty() && !relock()) return std::nullopt;
    // If add() stopped before the limit, it met a key that only read() can return.
    if (!visit_slice(scan, plan.needed, add) && !list.more) return std::nullopt;
    list.blocks.push_back(SharedBytes::copy({block.data(), std::exchange(used, 0)}));
  }
  if (list.more) {
    const Result<std::int64_t> all = count(scan.range);
    if (!all) return std::nullopt;
    list.count = *all;
  }
  list.keys_scanned = keys_scanned_;
  return list;
}

Result<CompareOutcome> RangeReader::compare(const Compare& compare) {
  bool found = false;
  Revisions missing;
  const auto check = [&](const KeyEntry& entry, const KeyEntry::Item& item) {
    found = true;
    const auto kv = compared_fields(compare, entry, item);
    if (!kv) missing.push_back(item.revision());
    return !kv || holds_for(compare, *kv);
  };
  IndexScan scan{.range = {compare.key, compare.range_end}, .at = at_};
  bool holds = true;
  for (std::size_t most = kFirstCompareSlice;; most = std::min(2 * most, slice_keys())) {
    holds = visit_slice(scan, most, check);
    if (holds && !missing.empty()) {
      TRUSS_TRY(fetch_records(missing));
      missing.clear();
      holds = std::ranges::all_of(records_,
                                  [&](const KeyValue& kv) { return holds_for(compare, kv.kv); });
    }
    if (!holds || scan.done) break;
    TRUSS_TRY(relock());
  }
  return CompareOutcome{found ? holds : holds_without_keys(compare), keys_scanned_,
                        values_fetched_};
}

}  // namespace truss::mvcc
