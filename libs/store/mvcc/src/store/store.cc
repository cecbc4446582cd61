#include "truss/mvcc/store.h"

#include <algorithm>

#include "index/received_index_impl.h"
#include "store/store_impl.h"
#include "truss/common/debug_check.h"
#include "truss/mvcc/watch_lock.h"

namespace truss::mvcc {

ByteView IndexedKey::view() const { return entry_->key(); }

Store::Store(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

Store::~Store() {
  if (impl_->hub) impl_->hub->shut_down();
}

Result<std::unique_ptr<Store>> Store::open(Backend& backend, Executor& background, Clock& clock,
                                           Logger& logger, StoreOptions options) {
  auto impl = std::make_shared<Impl>(backend, background, clock, logger, options);
  impl->hub = std::make_shared<WatchHub>(*impl, background, clock, options.watch_victim_retry);
  TRUSS_TRY(impl->restore());
  return std::unique_ptr<Store>(new Store(std::move(impl)));
}

void Store::install(std::string received, Task done, std::shared_ptr<ReceivedIndex> noted) {
  impl_->forget_compactions();
  std::shared_ptr<const bolt::KnownLeaves> leaves;
  if (noted && noted->size() > 0) leaves = {noted, &noted->impl()};
  impl_->backend->replace(
      std::move(received), std::move(leaves),
      [impl = impl_, noted = std::move(noted)](ReadView records, const schema::Meta& meta,
                                               const std::function<void()>& adopt) -> Result<> {
        return impl->switch_to(std::move(records), meta, noted.get(), adopt);
      },
      std::move(done));
}

void Store::set_lease_links(LeaseLinks* links) {
  impl_->links = links;
  impl_->attach_restored_leases();
}
LeaseLinks* Store::lease_links() const { return impl_->links; }

cluster::CompatLevel Store::level() const { return impl_->options.level; }
std::int64_t Store::current_revision() const { return impl_->current_revision(); }
std::int64_t Store::compact_revision() const { return impl_->compact_revision(); }

std::uint64_t Store::index_size() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->index.size();
}
std::uint64_t Store::live_keys() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->index.live();
}

Result<> Store::compact(std::int64_t revision, CompactionCallback done) {
  return impl_->compact(revision, std::move(done));
}

std::unique_ptr<WatchStream> Store::watch_stream(std::shared_ptr<WatchQueue> queue) {
  return impl_->hub->open_stream(std::move(queue));
}
void Store::gather_events(bool on) { impl_->hub->set_gathering(on); }
WatchStats Store::watch_stats() const { return impl_->hub->stats(); }
bool is_watch_lock_busy(const Store& store) { return Store::Impl::of(store).hub->is_busy(); }

Result<ReadView> Store::Impl::view(Revision oldest) {
  std::shared_lock lock(mutex);
  return backend->view(oldest);
}

Result<> Store::Impl::find_previous(std::span<Event* const> events) {
  counters.ranges.fetch_add(events.size(), std::memory_order_relaxed);  // as etcd, which reads so
  std::vector<ByteView> keys;
  for (const Event* event : events) keys.push_back(event->kv->key);
  std::vector<KeyEntry*> entries(keys.size());
  std::vector<Event*> served;
  std::vector<Revision> revisions;
  std::shared_lock lock(mutex);
  index.find_all(keys, entries);
  for (std::size_t i = 0; i < events.size(); ++i) {
    const std::int64_t before = events[i]->kv->mod_revision - 1;
    const KeyEntry::Item* item = entries[i] ? entries[i]->live_at(before) : nullptr;
    if (item == nullptr || before < compacted) continue;
    served.push_back(events[i]);
    revisions.push_back(item->revision());
  }
  if (served.empty()) return {};
  TRUSS_ASSIGN(ReadView records, backend->view(*std::ranges::min_element(revisions)));
  lock.unlock();
  std::vector<KeyValue> found;
  TRUSS_TRY(records.fetch(revisions, found));
  for (std::size_t i = 0; i < served.size(); ++i) served[i]->prev_kv = std::move(found[i]);
  return {};
}

std::optional<KeyValue> Store::Impl::record_at(Revision revision) {
  auto records = backend->view(revision);
  std::vector<KeyValue> found;
  if (!records || !records->fetch({&revision, 1}, found)) return std::nullopt;
  return std::move(found.front());
}

void Store::Impl::add_reader_locked(std::int64_t revision) {
  std::lock_guard lock(readers_mutex);
  readers.insert(revision);
}

void Store::Impl::drop_reader(std::int64_t revision) {
  std::lock_guard lock(readers_mutex);
  TRUSS_DCHECK(readers.contains(revision), "a revision would be unpinned twice");
  readers.erase(readers.find(revision));
}

bool Store::Impl::reader_before(std::int64_t revision) {
  std::lock_guard lock(readers_mutex);
  return !readers.empty() && *readers.begin() < revision;
}

struct ReadTxn::Impl {
  explicit Impl(std::shared_ptr<Store::Impl> s) : store(std::move(s)) {
    std::shared_lock lock(store->mutex);
    revision = store->current;
    database = store->generation;
    store->add_reader_locked(revision);
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() { store->drop_reader(revision); }

  /// Returns the result of a read, unless the database has been replaced by one that another member
  /// has compacted beyond `revision`. The read may then have missed keys.
  template <class T>
  Result<T> unless_replaced(Result<T> result) const {
    const std::shared_lock lock(store->mutex);
    if (store->generation == database || store->compacted <= revision) return result;
    return fail(Code::kAborted, "the database was replaced during a read");
  }

  std::shared_ptr<Store::Impl> store;
  std::int64_t revision = 0;
  std::uint64_t database = 0;
};

ReadTxn::ReadTxn(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ReadTxn::ReadTxn(ReadTxn&&) noexcept = default;
ReadTxn& ReadTxn::operator=(ReadTxn&&) noexcept = default;
ReadTxn::~ReadTxn() = default;
std::int64_t ReadTxn::revision() const { return impl_->revision; }
std::int64_t ReadTxn::compact_revision() const { return impl_->store->compact_revision(); }
StoreCounters Store::counters() const {
  const Impl::Counters& c = impl_->counters;
  return {c.ranges, c.puts, c.deletes, c.txns, c.put_bytes};
}

const StoreMetrics& Store::metrics() const { return impl_->metrics; }

Result<RangeResult> ReadTxn::range(const RangeRequest& request) {
  return impl_->unless_replaced(
      impl_->store->range(request, impl_->revision, Store::Impl::Values::kInPlace));
}

Result<CompareOutcome> ReadTxn::compare(const Compare& compare) {
  return impl_->unless_replaced(impl_->store->compare(compare, impl_->revision));
}

ReadTxn Store::read() { return ReadTxn(std::make_unique<ReadTxn::Impl>(impl_)); }

Result<RangeResult> Store::range(const RangeRequest& request) {
  return impl_->range(request, 0, Impl::Values::kInPlace);
}

Result<bool> Store::is_newest_at(ByteView key, Revision revision, std::int64_t at) const {
  const std::shared_lock lock(impl_->mutex);
  if (impl_->compacted > at) return fail(Code::kAborted, "the revision was compacted meanwhile");
  const KeyEntry* entry = impl_->index.find(key);
  const KeyEntry::Item* newest = entry == nullptr ? nullptr : entry->newest_at(at);
  return newest != nullptr && newest->revision() == revision;
}

}  // namespace truss::mvcc
