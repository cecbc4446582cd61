#include "store/store_impl.h"
#include "truss/common/check.h"

namespace truss::mvcc {

struct WriteTxn::Impl {
  explicit Impl(std::shared_ptr<Store::Impl> s)
      : store(std::move(s)), hold(*store->backend), begin(store->current_revision()) {}

  Revision next_revision() { return {begin + 1, next_sub++}; }
  void write(ByteView key, ByteView value, LeaseId lease);
  void erase(ByteView key);
  void move_lease(ByteView key, LeaseId lease);
  std::vector<std::string> live_keys(const KeyRange& range) const;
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
  int operations = 0;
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
  // A compare, a filter or a limit may discard most values of a range, so they are not copied here.
  using enum Store::Impl::Values;
  Result<RangeResult> found =
      impl_->store->range(request, revision(), request.range_end.empty() ? kOwned : kInPlace);
  if (!found && found.error().code == Code::kCorruption) impl_->aborted = true;
  return found;
}

bool WriteTxn::contains(ByteView key) const {
  std::shared_lock lock(impl_->store->mutex);
  const KeyEntry* entry = impl_->store->index.find(key);
  return entry && entry->live();
}

schema::KeyValueView WriteTxn::numbers_of(ByteView key) {
  ++impl_->operations;
  impl_->store->counters.ranges.fetch_add(1, std::memory_order_relaxed);
  std::shared_lock lock(impl_->store->mutex);
  KeyEntry* entry = impl_->store->index.find_to_write(key);
  if (entry == nullptr || !entry->live()) return {};
  impl_->compared = entry;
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
  impl_->move_lease(key, lease);
}

void WriteTxn::Impl::write(ByteView key, ByteView value, LeaseId lease) {
  const Revision revision = next_revision();
  std::unique_lock lock(store->mutex);
  const bool known = compared != nullptr && compared->live() && compared->key() == key;
  const KeyIndex::Put put =
      known ? KeyIndex::put(*compared, revision) : store->index.put(key, revision);
  lock.unlock();
  const schema::KeyValueView kv{key,         put.created, revision.main,
                                put.version, value,       static_cast<std::int64_t>(lease)};
  record(revision, {schema::encode_key_value(kv), false, put.previous});
}

void WriteTxn::Impl::record(Revision revision, Change change) {
  store->backend->put_revision(revision, change.tombstone, change.record);
  changes.push_back(std::move(change));
}

void WriteTxn::Impl::move_lease(ByteView key, LeaseId lease) {
  if (!store->links) return;
  const LeaseId old = store->links->lease_of(key);
  if (old == lease) return;
  if (old != kNoLease) store->links->detach(old, key);
  if (lease != kNoLease) store->links->attach(lease, key);
}

std::int64_t WriteTxn::delete_range(ByteView key, ByteView range_end) {
  TRUSS_CHECK(!impl_->ended);
  ++impl_->operations;
  impl_->store->counters.deletes.fetch_add(1, std::memory_order_relaxed);
  const auto keys = impl_->live_keys({key, range_end});
  for (const std::string& k : keys) impl_->erase(k);
  return static_cast<std::int64_t>(keys.size());
}

std::vector<std::string> WriteTxn::Impl::live_keys(const KeyRange& range) const {
  std::vector<std::string> keys;
  std::shared_lock lock(store->mutex);
  store->index.visit(range, begin + 1, [&](const KeyEntry& entry, const KeyEntry::Item&) {
    keys.emplace_back(entry.key());
    return true;
  });
  return keys;
}

void WriteTxn::Impl::erase(ByteView key) {
  const Revision revision = next_revision();
  std::unique_lock lock(store->mutex);
  const Revision previous = store->index.tombstone(key, revision);
  lock.unlock();
  record(revision, {schema::encode_key_value({.key = key}), true, previous});
  move_lease(key, kNoLease);
}

void WriteTxn::end() {
  if (std::exchange(impl_->ended, true)) return;
  if (impl_->operations > 1) impl_->store->counters.txns.fetch_add(1, std::memory_order_relaxed);
  if (impl_->next_sub == 0 || impl_->aborted) return;
  impl_->store->hub->publish([this] { impl_->publish(); }, impl_->changes, impl_->begin + 1);
}

void WriteTxn::Impl::publish() {
  std::unique_lock lock(store->mutex);
  store->current = begin + 1;
}

}  // namespace truss::mvcc
