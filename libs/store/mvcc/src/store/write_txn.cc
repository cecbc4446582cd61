#include <algorithm>

#include "store/store_impl.h"
#include "truss/common/check.h"
#include "truss/common/debug_check.h"
#include "truss/mvcc/compare.h"

/// A write transaction. Each change updates the key index and the backend immediately, at the
/// revision `begin + 1` and the next sub-revision. Readers do not see that revision until end()
/// publishes it, which also passes the changes to the watchers.
namespace truss::mvcc {
namespace {

/// Removes null and deleted entries. Requires the store's lock. It also loads the entries into the
/// CPU cache, which shortens the time for which their deletion blocks readers.
void keep_live(KeyTree::Entries& entries) {
  for (const KeyEntry* entry : entries) {
    if (entry != nullptr) prefetch_entry(entry);
  }
  const auto absent = [](const KeyEntry* entry) { return entry == nullptr || !entry->live(); };
  entries.erase(std::remove_if(entries.begin(), entries.end(), absent), entries.end());
}

}  // namespace

struct WriteTxn::Impl {
  explicit Impl(std::shared_ptr<Store::Impl> s)
      : store(std::move(s)), hold(*store->backend), begin(store->current_revision()) {}

  Revision next_revision() { return {begin + 1, next_sub++}; }
  void write(ByteView key, ByteView value, LeaseId lease);
  /// Deletes live keys. It holds the lock on the index once, for all of them.
  void erase(std::span<KeyEntry* const> entries);
  /// Returns the version and the revisions of a key, which are 0 if it is absent.
  schema::KeyValueView numbers_of(ByteView key);
  std::size_t slice_keys() const { return std::max<std::size_t>(store->options.lookup_slice, 1); }
  void move_lease(const KeyEntry& entry, LeaseId from, LeaseId to);
  /// Avoids moving the changes repeatedly while a large deletion adds to them.
  void reserve_changes(std::size_t more) { changes.reserve(changes.size() + more); }
  void publish();
  void record(Revision revision, Change change);

  std::shared_ptr<Store::Impl> store;
  Backend::Hold hold;
  const std::int64_t begin;
  std::int64_t next_sub = 0;
  absl::InlinedVector<Change, 1> changes;
  /// The live key that numbers_of() found last, which is most often put next. No compaction frees
  /// its entry while this txn lasts.
  KeyEntry* compared = nullptr;
  std::int64_t operations = 0;  ///< only for the metric that counts transactions
  bool ended = false;
  /// A read found corruption, so the changes may be only a part of the transaction. Readers and
  /// watchers must not see them before the caller ends the process.
  bool aborted = false;
};

WriteTxn::WriteTxn(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
WriteTxn::WriteTxn(WriteTxn&&) noexcept = default;
WriteTxn::~WriteTxn() {
  if (impl_) end();
}

void Store::expect(std::span<const ByteView> keys) {
  const std::shared_lock lock(impl_->mutex);
  impl_->index.expect(keys);
}

WriteTxn Store::write() { return WriteTxn(std::make_unique<WriteTxn::Impl>(impl_)); }

std::int64_t WriteTxn::begin_revision() const { return impl_->begin; }
std::int64_t WriteTxn::compact_revision() const { return impl_->store->compact_revision(); }
std::int64_t WriteTxn::revision() const { return impl_->begin + (impl_->next_sub > 0 ? 1 : 0); }

Result<RangeResult> WriteTxn::range(const RangeRequest& request) {
  ++impl_->operations;
  Result<RangeResult> found = impl_->store->range(request, revision());
  if (!found && found.error().code == Code::kCorruption) impl_->aborted = true;
  return found;
}

DeferredRange WriteTxn::defer_range(const RangeRequest& request) {
  ++impl_->operations;
  Revision at = end_of_revision(request.revision > 0 ? request.revision : revision());
  // The read must not see the changes that this transaction makes later.
  if (at.main > impl_->begin) at.sub = impl_->next_sub - 1;
  const std::shared_lock lock(impl_->store->mutex);
  return DeferredRange(
      std::make_unique<DeferredRange::Impl>(impl_->store, request, at, revision()));
}

void WriteTxn::skip_range() { ++impl_->operations; }

Result<CompareOutcome> WriteTxn::compare(const Compare& compare) {
  ++impl_->operations;
  if (compare.range_end.empty() && !may_need_record(compare)) {
    return CompareOutcome{holds_for(compare, impl_->numbers_of(compare.key)), 1};
  }
  Result<CompareOutcome> outcome = impl_->store->compare(compare, revision());
  if (!outcome) impl_->aborted = true;
  return outcome;
}

bool WriteTxn::contains(ByteView key) const {
  std::shared_lock lock(impl_->store->mutex);
  const KeyEntry* entry = impl_->store->index.find(key);
  return entry && entry->live();
}

schema::KeyValueView WriteTxn::Impl::numbers_of(ByteView key) {
  store->counters.ranges.fetch_add(1, std::memory_order_relaxed);
  std::shared_lock lock(store->mutex);
  KeyEntry* entry = store->index.find_to_write(key);
  if (entry == nullptr || !entry->live()) return {};
  compared = entry;
  return {.create_revision = entry->created(),
          .mod_revision = entry->last().main,
          .version = entry->version()};
}

void WriteTxn::put(ByteView key, ByteView value, LeaseId lease) {
  TRUSS_CHECK(!impl_->ended);
  ++impl_->operations;
  auto& counters = impl_->store->counters;
  counters.puts.fetch_add(1, std::memory_order_relaxed);
  counters.put_bytes.fetch_add(key.size() + value.size(), std::memory_order_relaxed);
  impl_->write(key, value, lease);
}

void WriteTxn::Impl::write(ByteView key, ByteView value, LeaseId lease) {
  const Revision revision = next_revision();
  const auto traits = RecordTraits::of(key, value, static_cast<std::int64_t>(lease));
  std::unique_lock lock(store->mutex);
  const bool was_just_compared = compared != nullptr && compared->live() && compared->key() == key;
  const KeyIndex::Put put = was_just_compared ? store->index.put(*compared, revision, traits)
                                              : store->index.put(key, revision, traits);
  lock.unlock();
  const schema::KeyValueView kv{key,         put.created, revision.main,
                                put.version, value,       static_cast<std::int64_t>(lease)};
  record(revision, {schema::encode_key_value(kv), false, put.previous});
  move_lease(*put.entry, LeaseId{put.previous_lease}, lease);
}

void WriteTxn::Impl::record(Revision revision, Change change) {
  store->backend->put_revision(revision, change.tombstone, change.record);
  changes.push_back(std::move(change));
}

void WriteTxn::Impl::move_lease(const KeyEntry& entry, LeaseId from, LeaseId to) {
  if (!store->links) return;
  if (from != kNoLease && from != to) store->links->detach(from, IndexedKey(entry));
  // Even an unchanged lease may lack the key, if it was lost and has been granted again.
  if (to != kNoLease) store->links->attach(to, IndexedKey(entry));
}

std::int64_t WriteTxn::delete_range(ByteView key, ByteView range_end) {
  TRUSS_CHECK(!impl_->ended);
  ++impl_->operations;
  impl_->store->counters.deletes.fetch_add(1, std::memory_order_relaxed);
  const std::int64_t first = impl_->next_sub;
  IndexScan scan{.range = {key, range_end}, .at = end_of_revision(impl_->begin + 1)};
  KeyTree::Entries entries;
  while (!scan.done) {
    {
      const std::shared_lock lock(impl_->store->mutex);
      impl_->store->index.next(scan, impl_->slice_keys(), entries);
      keep_live(entries);
    }
    // Before the first slice of a large deletion, reserve space for all of its changes.
    if (!scan.done && impl_->next_sub == first) {
      const std::shared_lock lock(impl_->store->mutex);
      const std::size_t keys = impl_->store->index.measure(scan.range, scan.at.main).keys;
      impl_->reserve_changes(keys);
    }
    impl_->erase(entries);
  }
  return impl_->next_sub - first;
}

void WriteTxn::delete_keys(std::span<const ByteView> keys) {
  TRUSS_CHECK(!impl_->ended);
  impl_->operations += std::ssize(keys);
  impl_->store->counters.deletes.fetch_add(keys.size(), std::memory_order_relaxed);
  impl_->reserve_changes(keys.size());
  KeyTree::Entries entries;
  for (std::size_t at = 0; at < keys.size(); at += impl_->slice_keys()) {
    entries.resize(std::min(impl_->slice_keys(), keys.size() - at));
    {
      const std::shared_lock lock(impl_->store->mutex);
      impl_->store->index.find_all(keys.subspan(at, entries.size()), entries);
      keep_live(entries);
    }
    impl_->erase(entries);
  }
}

/// No compaction frees an entry that is live or that this transaction has deleted, and the key of
/// an entry never changes. So the keys are read without the lock.
void WriteTxn::Impl::erase(std::span<KeyEntry* const> entries) {
  if (entries.empty()) return;
  absl::InlinedVector<std::pair<Revision, LeaseId>, 1> replaced_puts;
  replaced_puts.reserve(entries.size());
  {
    const std::unique_lock lock(store->mutex);
    for (const KeyEntry* entry : entries) {
      replaced_puts.emplace_back(entry->last(), LeaseId{store->index.lease_of(*entry)});
    }
    store->index.tombstone(entries, {begin + 1, next_sub});
  }
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const auto [previous, lease] = replaced_puts[i];
    record(next_revision(), {schema::encode_key_value({.key = entries[i]->key()}), true, previous});
    move_lease(*entries[i], lease, kNoLease);
  }
}

void WriteTxn::end() {
  if (std::exchange(impl_->ended, true)) return;
  if (impl_->operations > 1) impl_->store->counters.txns.fetch_add(1, std::memory_order_relaxed);
  if (impl_->next_sub == 0 || impl_->aborted) return;
  impl_->store->hub->publish([this] { impl_->publish(); }, impl_->changes, impl_->begin + 1);
}

void WriteTxn::Impl::publish() {
  std::unique_lock lock(store->mutex);
  TRUSS_DCHECK(store->current == begin, "the revision has changed during a write transaction");
  TRUSS_DCHECK(std::ssize(changes) == next_sub, "the watchers would not get every change");
  store->current = begin + 1;
}

}  // namespace truss::mvcc
