#include "store/range_reader.h"
#include "store/store_impl.h"

/// Chooses the revision of a read, and repeats the read if a snapshot replaces the database. A
/// reader "pins" a revision to make later compactions wait before they remove it.
namespace truss::mvcc {
namespace {

template <class T>
bool database_replaced(const Result<T>& result) {
  return !result && result.error().code == Code::kAborted;
}

}  // namespace

Result<std::int64_t> Store::Impl::read_revision_locked(std::int64_t wanted,
                                                       std::int64_t now) const {
  if (wanted > now) return Unexpected(errors::future_revision());
  const std::int64_t at = wanted <= 0 ? now : wanted;
  // A reader that has pinned `now` may read at it, even if it has been compacted since.
  if (at < compacted && wanted > 0) return Unexpected(errors::compacted());
  return at;
}

std::int64_t Store::live_keys(ByteView key, ByteView range_end) const {
  const std::shared_lock lock(impl_->mutex);
  return impl_->index.count({key, range_end}, end_of_revision(impl_->current)).value_or(0);
}

Result<RangeResult> Store::Impl::range(const RangeRequest& request, std::int64_t now,
                                       Values values) {
  counters.ranges.fetch_add(1, std::memory_order_relaxed);
  for (;;) {
    ReadLock lock(mutex);
    const std::int64_t revision = now > 0 ? now : current;
    TRUSS_ASSIGN(const std::int64_t at, read_revision_locked(request.revision, revision));
    Result<RangeResult> result =
        RangeReader(*this, lock, end_of_revision(at)).read(request, values);
    if (result) result->revision = revision;
    if (!database_replaced(result)) return result;
  }
}

/// A fast path for keys-only ranges. Returns nullopt if the caller must use an ordinary read.
std::optional<KeyList> list_keys(Store& store, const RangeRequest& request) {
  if (!request.keys_only || request.count_only || request.range_end.empty()) return std::nullopt;
  const RangePlan plan(request);
  if (plan.filtered || plan.sorts()) return std::nullopt;
  Store::Impl& impl = Store::Impl::of(store);
  Store::Impl::ReadLock lock(impl.mutex);
  const std::int64_t revision = impl.current;
  const Result<std::int64_t> at = impl.read_revision_locked(request.revision, revision);
  if (!at) return std::nullopt;
  auto list = RangeReader(impl, lock, end_of_revision(*at)).list_keys(request, plan);
  if (!list) return std::nullopt;
  list->revision = revision;
  impl.counters.ranges.fetch_add(1, std::memory_order_relaxed);
  return list;
}

Result<CompareOutcome> Store::Impl::compare(const Compare& compare, std::int64_t at) {
  counters.ranges.fetch_add(1, std::memory_order_relaxed);
  for (;;) {
    ReadLock lock(mutex);
    Result<CompareOutcome> outcome = RangeReader(*this, lock, end_of_revision(at)).compare(compare);
    if (!database_replaced(outcome)) return outcome;
  }
}

/// A range inside a write transaction, which runs after the write but sees the state at `state`.
DeferredRange::Impl::Impl(std::shared_ptr<Store::Impl> owner, const RangeRequest& asked,
                          Revision state, std::int64_t now)
    : store(std::move(owner)),
      key(asked.key),
      range_end(asked.range_end),
      request(asked),
      at(state),
      revision(now),
      // A compaction at the transaction's own revision would drop its intermediate states.
      oldest(at == end_of_revision(at.main) ? at.main : at.main - 1),
      database(store->generation),
      pin(*store, oldest) {
  request.key = key;
  request.range_end = range_end;
}

DeferredRange::DeferredRange(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
DeferredRange::DeferredRange(DeferredRange&&) noexcept = default;
DeferredRange& DeferredRange::operator=(DeferredRange&&) noexcept = default;
DeferredRange::~DeferredRange() = default;

Result<RangeResult> DeferredRange::read() const {
  Store::Impl& store = *impl_->store;
  store.counters.ranges.fetch_add(1, std::memory_order_relaxed);
  for (;;) {
    Store::Impl::ReadLock lock(store.mutex);
    // The pin does not protect the revision in a database that was compacted by another member.
    if (store.generation != impl_->database && impl_->oldest < store.compacted) {
      return Unexpected(errors::compacted());
    }
    Result<RangeResult> result =
        RangeReader(store, lock, impl_->at).read(impl_->request, Store::Impl::Values::kOwned);
    if (result) result->revision = impl_->revision;
    if (!database_replaced(result)) return result;
  }
}

}  // namespace truss::mvcc
