#include "truss/lease/lessor.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <utility>

#include "lease_keys.h"
#include "lease_queue.h"
#include "truss/schema/records.h"

namespace truss::lease {
namespace {

constexpr MonoTime kNever = MonoTime::max();
constexpr Duration kSecond = std::chrono::seconds(1);
constexpr std::size_t kSpreadFrom = 1000;  // leases
/// Lists release the mutex after this many leases or keys, so that they delay no write or renewal.
constexpr std::size_t kListSlice = 256;

/// The longest TTL nearly fills the clock's range; the rest is room for spread().
constexpr MonoTime kLatest = kNever - std::chrono::hours(24 * 365);

Duration seconds(std::int64_t count) { return std::chrono::seconds(std::min(count, kMaxTtl)); }

std::int64_t floor_seconds(Duration d) { return d / kSecond; }
std::int64_t ceil_seconds(Duration d) { return (d + kSecond - Duration(1)) / kSecond; }

struct Lease {
  std::int64_t ttl = 0;            // seconds, as granted
  std::int64_t remaining_ttl = 0;  // seconds, of the last checkpoint, 0 if none
  MonoTime expiry = kNever;
  MonoTime renewed_at;  // when this member last granted, loaded or renewed it
  // The two flags fit into the padding of `keys`, which keeps a lease in 128 bytes of memory.
  [[no_unique_address]] LeaseKeys keys;
  bool revoking = false;       // take_expired() has returned it, so it can no longer be renewed
  bool checkpointing = false;  // due_checkpoints() has returned it, and that may still be applied
  std::vector<Task> gone;      // waiting for its revoke

  /// Whether a successor could give the lease less than its TTL, unless a renewal clears that.
  bool has_checkpoint() const { return remaining_ttl > 0 || checkpointing; }
  /// Seconds a fresh start of the clock gives it.
  std::int64_t full() const { return remaining_ttl > 0 ? remaining_ttl : ttl; }
};

}  // namespace

struct Lessor::Impl {
  Impl(mvcc::Backend& b, Clock& c, LessorOptions o) : backend(&b), clock(c), options(o) {}

  Lease* find(LeaseId id) {
    const auto it = leases.find(id);
    return it == leases.end() ? nullptr : &it->second;
  }
  void start(LeaseId id, Lease& lease, MonoTime from);
  void schedule_checkpoint(LeaseId id, const Lease& lease);
  void spread(Duration extend);
  std::optional<LeaseId> next_expired(MonoTime cutoff);
  void restart(Lease& lease);
  void postpone(Lease& lease, Duration time);
  void persist(LeaseId id, const Lease& lease);
  Result<> append_keys(LeaseId id, std::vector<std::string>& keys);
  std::vector<Task> forget(LeaseId id);
  std::vector<Task> clear();
  Result<> load();

  mvcc::Backend* const backend;
  Clock& clock;
  const LessorOptions options;

  mutable std::mutex mutex;
  std::map<LeaseId, Lease> leases;
  LeaseQueue expiries;
  LeaseQueue checkpoints;
  std::atomic<bool> primary{false};  // written under the mutex, which promote() can hold for long
  LeaseCounters counters;
  DurationCounts ttls{std::chrono::seconds(1), 24};
};

Lessor::Lessor(mvcc::Backend& backend, Clock& clock, LessorOptions options)
    : impl_(std::make_unique<Impl>(backend, clock, options)) {}
Lessor::~Lessor() = default;

void Lessor::Impl::start(LeaseId id, Lease& lease, MonoTime from) {
  lease.revoking = false;
  lease.expiry = from + std::min(seconds(lease.full()), kLatest - from);
  expiries.set_at_latest(id, lease.expiry);
}

void Lessor::Impl::schedule_checkpoint(LeaseId id, const Lease& lease) {
  if (!options.checkpoints || seconds(lease.full()) <= options.checkpoint_interval) return;
  checkpoints.set(id, clock.now() + options.checkpoint_interval);
}

void Lessor::Impl::persist(LeaseId id, const Lease& lease) {
  const auto number = static_cast<std::int64_t>(id);
  backend->put(schema::BucketId::kLease, schema::lease_key(number),
               schema::encode_lease({number, lease.ttl, lease.remaining_ttl}));
}

std::vector<Task> Lessor::Impl::clear() {
  std::vector<Task> gone;
  for (auto& [id, lease] : leases) {
    std::move(lease.gone.begin(), lease.gone.end(), std::back_inserter(gone));
  }
  leases.clear();
  expiries.clear();
  checkpoints.clear();
  return gone;
}

Result<> Lessor::Impl::load() {
  return backend->for_each(schema::BucketId::kLease, [&](ByteView, ByteView value) -> Result<> {
    TRUSS_ASSIGN(const auto record, schema::decode_lease(value));
    Lease& lease = leases[LeaseId{record.id}];
    lease.ttl = std::max(record.ttl, options.min_ttl);
    lease.remaining_ttl = record.remaining_ttl;
    lease.renewed_at = clock.now();
    if (primary) start(LeaseId{record.id}, lease, clock.now());
    return {};
  });
}

Result<> Lessor::restore() {
  std::vector<Task> gone;
  Result<> loaded;
  {
    std::lock_guard lock(impl_->mutex);
    gone = impl_->clear();
    loaded = impl_->load();
  }
  for (Task& task : gone) task();
  return loaded;
}

Result<std::int64_t> Lessor::grant(LeaseId id, std::int64_t ttl) {
  if (id == kNoLease) return Unexpected(mvcc::errors::lease_not_found());
  if (ttl > kMaxTtl) return Unexpected(mvcc::errors::lease_ttl_too_large());
  std::lock_guard lock(impl_->mutex);
  const auto [it, fresh] = impl_->leases.try_emplace(id);
  if (!fresh) return Unexpected(mvcc::errors::lease_exists());
  Lease& lease = it->second;
  lease.ttl = std::max(ttl, impl_->options.min_ttl);
  lease.renewed_at = impl_->clock.now();
  if (impl_->primary) {
    impl_->start(id, lease, impl_->clock.now());
    impl_->schedule_checkpoint(id, lease);
  }
  impl_->persist(id, lease);
  ++impl_->counters.granted;
  impl_->ttls.add(std::chrono::seconds(lease.ttl));
  return lease.ttl;
}

std::vector<Task> Lessor::Impl::forget(LeaseId id) {
  const auto it = leases.find(id);
  std::vector<Task> gone = std::move(it->second.gone);
  leases.erase(it);
  expiries.remove(id);
  checkpoints.remove(id);
  return gone;
}

/// The strings are allocated without the mutex, which gives waiting threads time to take it.
Result<> Lessor::Impl::append_keys(LeaseId id, std::vector<std::string>& keys) {
  std::string bytes;
  std::vector<std::size_t> ends;
  do {
    bytes.clear();
    ends.clear();
    std::unique_lock lock(mutex);
    const Lease* lease = find(id);
    if (lease == nullptr) return Unexpected(mvcc::errors::lease_not_found());
    const auto after = keys.empty() ? std::nullopt : std::optional<ByteView>(keys.back());
    lease->keys.for_each(after, kListSlice,
                         [&](ByteView key) { ends.push_back(bytes.append(key).size()); });
    lock.unlock();
    for (std::size_t begin = 0; const std::size_t end : ends) {
      keys.emplace_back(bytes, begin, end - begin);
      begin = end;
    }
  } while (ends.size() == kListSlice);
  return {};
}

Result<> Lessor::revoke(LeaseId id, mvcc::Store& store) {
  LeaseKeys attached;  // Taking all keys at once is cheaper than detaching each.
  {
    std::lock_guard lock(impl_->mutex);
    Lease* lease = impl_->find(id);
    if (!lease) return Unexpected(mvcc::errors::lease_not_found());
    attached = std::exchange(lease->keys, {});
    ++impl_->counters.revoked;
  }
  {
    // One hold: record and keys vanish in the same bolt transaction.
    const mvcc::Backend::Hold hold(*impl_->backend);
    mvcc::WriteTxn txn = store.write();
    std::vector<ByteView> keys;
    keys.reserve(attached.size());
    attached.for_each(std::nullopt, attached.size(), [&](ByteView key) { keys.push_back(key); });
    txn.delete_keys(keys);
    txn.end();
    impl_->backend->remove(schema::BucketId::kLease,
                           schema::lease_key(static_cast<std::int64_t>(id)));
  }
  std::vector<Task> gone;
  {
    std::lock_guard lock(impl_->mutex);
    gone = impl_->forget(id);
  }
  for (Task& task : gone) task();
  return {};
}

Result<Renewal> Lessor::renew(LeaseId id) {
  std::lock_guard lock(impl_->mutex);
  if (!impl_->primary) return Unexpected(mvcc::errors::not_primary_lessor());
  Lease* lease = impl_->find(id);
  if (!lease) return Unexpected(mvcc::errors::lease_not_found());
  if (lease->revoking)
    return fail(Code::kAborted, "the lease has expired and is about to be revoked");
  Renewal renewal{lease->ttl, lease->has_checkpoint()};
  impl_->restart(*lease);
  ++impl_->counters.renewed;
  return renewal;
}

std::optional<std::int64_t> Lessor::renew_simply(LeaseId id) {
  // A new leader holds it long if there are a million leases, and who asks may serve sockets.
  const std::unique_lock lock(impl_->mutex, std::try_to_lock);
  Lease* lease = lock && impl_->primary ? impl_->find(id) : nullptr;
  if (!lease || lease->has_checkpoint() || lease->revoking) return std::nullopt;
  impl_->restart(*lease);
  ++impl_->counters.renewed;
  return lease->ttl;
}

void Lessor::note_renewal(LeaseId id) {
  const std::unique_lock lock(impl_->mutex, std::try_to_lock);
  Lease* lease = lock && impl_->primary ? impl_->find(id) : nullptr;
  if (lease && !lease->revoking) impl_->restart(*lease);
}

/// A renewal never shortens a lease. The extra time after an election covers the renewals that a
/// replaced etcd leader can still acknowledge.
void Lessor::Impl::restart(Lease& lease) {
  lease.renewed_at = clock.now();
  postpone(lease, Duration::max());
}

/// Delays the expiry by up to `time`, but not beyond what a renewal would give.
void Lessor::Impl::postpone(Lease& lease, Duration time) {
  const MonoTime now = clock.now();
  const MonoTime renewed = now + std::min(seconds(lease.ttl), kLatest - now);
  if (lease.expiry < renewed) lease.expiry += std::min(time, renewed - lease.expiry);
}

void Lessor::credit(Duration time, MonoTime renewed_since) {
  std::lock_guard lock(impl_->mutex);
  for (auto& [id, lease] : impl_->leases) {
    if (!lease.revoking && lease.renewed_at >= renewed_since) impl_->postpone(lease, time);
  }
}

void Lessor::when_gone(LeaseId id, Task task) {
  {
    std::lock_guard lock(impl_->mutex);
    Lease* lease = impl_->find(id);
    if (lease && lease->revoking) {
      lease->gone.push_back(std::move(task));
      return;
    }
  }
  task();
}

void Lessor::checkpoint(const Checkpoint& checkpoint, bool persist) {
  std::lock_guard lock(impl_->mutex);
  Lease* lease = impl_->find(checkpoint.id);
  if (!lease) return;
  lease->remaining_ttl = checkpoint.remaining_ttl;
  lease->checkpointing = false;
  if (persist || impl_->options.persist_checkpoints) impl_->persist(checkpoint.id, *lease);
  if (impl_->primary) impl_->schedule_checkpoint(checkpoint.id, *lease);
}

void Lessor::promote(Duration extend) {
  std::lock_guard lock(impl_->mutex);
  impl_->primary = true;
  for (auto& [id, lease] : impl_->leases) {
    impl_->start(id, lease, impl_->clock.now() + extend);
    impl_->schedule_checkpoint(id, lease);
  }
  if (impl_->leases.size() >= kSpreadFrom) impl_->spread(extend);
}

/// Delays expiries so that no second holds more than options.expiries_per_second of them.
void Lessor::Impl::spread(Duration extend) {
  std::vector<std::pair<MonoTime, LeaseId>> order;
  for (const auto& [id, lease] : leases) order.emplace_back(lease.expiry, id);
  std::sort(order.begin(), order.end());
  MonoTime base = order.front().first;
  MonoTime next_window = base + kSecond;
  std::int64_t expires = 0;
  for (const auto& [expiry, id] : order) {
    if (expiry > next_window) {
      base = expiry;
      next_window = base + kSecond;
      expires = 1;
      continue;
    }
    if (++expires <= options.expiries_per_second) continue;
    const Duration delay = kSecond * expires / options.expiries_per_second - (expiry - base);
    next_window = base + delay;
    start(id, leases.at(id), clock.now() + delay + extend);
  }
}

void Lessor::demote() {
  std::vector<Task> gone;
  {
    std::lock_guard lock(impl_->mutex);
    impl_->primary = false;
    impl_->expiries.clear();
    impl_->checkpoints.clear();
    for (auto& [id, lease] : impl_->leases) {
      lease.expiry = kNever;
      lease.revoking = false;
      std::move(lease.gone.begin(), lease.gone.end(), std::back_inserter(gone));
      lease.gone.clear();
    }
  }
  for (Task& task : gone) task();
}

std::vector<TimeLeft> Lessor::hand_over() {
  std::vector<TimeLeft> times;
  {
    std::lock_guard lock(impl_->mutex);
    // No renewal may succeed after its lease's time has been read.
    if (!impl_->primary.exchange(false)) return times;
    const MonoTime now = impl_->clock.now();
    for (const auto& [id, lease] : impl_->leases) {
      times.push_back({id, std::max(lease.expiry - now, Duration{})});
    }
  }
  demote();
  return times;
}

/// `renewed_at` also protects a new lease that has the ID of one that the previous primary knew.
void Lessor::shorten(std::span<const TimeLeft> times, Duration least) {
  std::lock_guard lock(impl_->mutex);
  if (!impl_->primary) return;
  const MonoTime now = impl_->clock.now();
  for (const TimeLeft& left : times) {
    Lease* lease = impl_->find(left.id);
    if (!lease) continue;
    const Duration promised = seconds(lease->ttl) - (now - lease->renewed_at);
    const Duration time = std::max({left.time, least, promised});
    if (time >= lease->expiry - now) continue;
    lease->expiry = now + time;
    impl_->expiries.set_at_latest(left.id, lease->expiry);
  }
}

bool Lessor::is_primary() const { return impl_->primary; }

bool Lessor::has_expired(MonoTime cutoff) {
  std::lock_guard lock(impl_->mutex);
  return impl_->next_expired(cutoff).has_value();
}

/// Renewals do not reorder the queue, so leases that turn out to have time left are moved here.
std::optional<LeaseId> Lessor::Impl::next_expired(MonoTime cutoff) {
  while (const auto id = expiries.due(cutoff)) {
    const MonoTime expiry = leases.at(*id).expiry;
    if (expiry <= cutoff) return id;
    expiries.set(*id, expiry);
  }
  return std::nullopt;
}

std::vector<LeaseId> Lessor::take_expired(std::size_t limit, MonoTime cutoff) {
  std::vector<LeaseId> out;
  std::lock_guard lock(impl_->mutex);
  const MonoTime now = impl_->clock.now();
  while (out.size() < limit) {
    const auto id = impl_->next_expired(std::min(cutoff, now));
    if (!id) break;
    impl_->leases.at(*id).revoking = true;
    impl_->expiries.set(*id, now + impl_->options.expired_retry);
    out.push_back(*id);
  }
  return out;
}

std::vector<Checkpoint> Lessor::due_checkpoints(std::size_t limit) {
  std::vector<Checkpoint> out;
  std::lock_guard lock(impl_->mutex);
  const MonoTime now = impl_->clock.now();
  while (out.size() < limit) {
    const auto id = impl_->checkpoints.due(now);
    if (!id) break;
    impl_->checkpoints.remove(*id);
    Lease& lease = impl_->leases.at(*id);
    if (lease.expiry <= now) continue;
    const std::int64_t remaining = ceil_seconds(lease.expiry - now);
    if (remaining >= lease.ttl) continue;
    lease.checkpointing = true;
    out.push_back({*id, remaining});
  }
  return out;
}

Result<LeaseInfo> Lessor::time_to_live(LeaseId id, bool with_keys) const {
  std::unique_lock lock(impl_->mutex);
  const Lease* lease = impl_->find(id);
  if (!lease) return Unexpected(mvcc::errors::lease_not_found());
  LeaseInfo info;
  info.id = id;
  info.granted_ttl = lease->ttl;
  info.expired = lease->revoking;
  info.remaining_ttl = lease->expiry == kNever ? floor_seconds(Duration::max())
                                               : floor_seconds(lease->expiry - impl_->clock.now());
  if (!lease->revoking) info.remaining_ttl = std::max<std::int64_t>(info.remaining_ttl, 0);
  lock.unlock();
  if (with_keys) TRUSS_TRY(impl_->append_keys(id, info.keys));
  return info;
}

std::optional<KeySpan> Lessor::key_span(LeaseId id) const {
  std::lock_guard lock(impl_->mutex);
  const Lease* lease = impl_->find(id);
  if (lease == nullptr || lease->keys.size() == 0) return std::nullopt;
  return KeySpan{std::string(lease->keys.first()), std::string(lease->keys.last()) + '\0'};
}

std::optional<std::string> Lessor::first_key_from(LeaseId id, ByteView from) const {
  std::lock_guard lock(impl_->mutex);
  const Lease* lease = impl_->find(id);
  if (lease == nullptr) return std::nullopt;
  return std::optional<std::string>(lease->keys.first_from(from));
}

std::size_t Lessor::lease_count() const {
  std::lock_guard lock(impl_->mutex);
  return impl_->leases.size();
}

std::size_t Lessor::key_count(LeaseId id) const {
  std::lock_guard lock(impl_->mutex);
  const Lease* lease = impl_->find(id);
  return lease != nullptr ? lease->keys.size() : 0;
}

LeaseCounters Lessor::counters() const {
  std::lock_guard lock(impl_->mutex);
  LeaseCounters out = impl_->counters;
  out.ttls = impl_->ttls.sample();
  return out;
}

std::vector<LeaseId> Lessor::leases() const {
  absl::btree_set<std::pair<MonoTime, LeaseId>> order;
  std::vector<std::pair<MonoTime, LeaseId>> slice;
  do {
    std::unique_lock lock(impl_->mutex);
    auto it =
        slice.empty() ? impl_->leases.begin() : impl_->leases.upper_bound(slice.back().second);
    for (slice.clear(); it != impl_->leases.end() && slice.size() < kListSlice; ++it) {
      slice.emplace_back(it->second.expiry, it->first);
    }
    lock.unlock();
    order.insert(slice.begin(), slice.end());
  } while (slice.size() == kListSlice);
  std::vector<LeaseId> out;
  out.reserve(order.size());
  for (const auto& [expiry, id] : order) out.push_back(id);
  return out;
}

bool Lessor::contains(LeaseId lease) const {
  std::lock_guard lock(impl_->mutex);
  return impl_->find(lease) != nullptr;
}

void Lessor::attach(LeaseId lease, mvcc::IndexedKey key) {
  std::lock_guard lock(impl_->mutex);
  if (Lease* found = impl_->find(lease)) found->keys.insert(key);
}

void Lessor::detach(LeaseId lease, mvcc::IndexedKey key) {
  std::lock_guard lock(impl_->mutex);
  if (Lease* found = impl_->find(lease)) found->keys.erase(key);
}

std::vector<mvcc::LeasedKey> Lessor::replace_keys(std::span<const mvcc::LeasedKey> keys) {
  std::vector<mvcc::LeasedKey> orphans;
  std::lock_guard lock(impl_->mutex);
  for (auto& [id, lease] : impl_->leases) lease.keys = {};
  for (const mvcc::LeasedKey& leased : keys) {
    if (Lease* found = impl_->find(leased.lease)) {
      found->keys.insert(leased.key);
    } else {
      orphans.push_back(leased);
    }
  }
  return orphans;
}

}  // namespace truss::lease
