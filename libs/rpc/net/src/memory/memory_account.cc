// The measuring part of MemoryAccount, and its charges.
// The memory use is the last sample, plus what has been granted or noted since. Growth of a charge
// is judged by the lasting use instead, which is base() plus the charges. base() is the lowest
// recent sample without charges and message buffers, so no client's burst can raise it.
// Momentary use bounds that growth too, but by delaying input: first that of crowds (crowding.h),
// and then that of single large holders. Growth thus stops before it has used up the reserve,
// however it is spread over connections.

#include "truss/net/memory_account.h"

#include <algorithm>
#include <utility>

#include "memory/crowding.h"
#include "truss/common/debug_check.h"

/// jemalloc defines this function. It is null in a program that uses another allocator.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace truss::net {
namespace {

/// The memory is sampled again after this time, or when this share of the limit was allocated.
constexpr Duration kSampleInterval = std::chrono::milliseconds(100);
constexpr std::uint64_t kSamplesPerLimit = 128;
constexpr Duration kReleaseInterval = std::chrono::milliseconds(10);
/// Memory is lasting once it has been in use for one to two of these periods.
constexpr Duration kBasePeriod = std::chrono::seconds(3);
/// A connection that stops growing is read at full speed again after this time.
constexpr Duration kSlowedFor = std::chrono::seconds(1);
/// A crowd waits until stalled clients have been dropped, or all of it would grow again at once.
constexpr Duration kCrowdSlowedFor = std::chrono::seconds(3);
/// A container can be resized while it runs.
constexpr Duration kHardLimitInterval = std::chrono::seconds(1);

std::string_view plural_of(MemoryAccount::Kind kind) {
  constexpr std::array<std::string_view, 4> kNames = {"connections", "streams", "watches", "calls"};
  return kNames.at(static_cast<std::size_t>(kind));
}

std::string host_of_address(const std::string& address) {
  return address.substr(0, address.rfind(':'));
}

template <class Map>
std::uint64_t sum_of_values(const Map& totals) {
  std::uint64_t sum = 0;
  for (const auto& total : totals) sum += total.second;
  return sum;
}

}  // namespace

MemoryAccount::Charge::Charge(const std::shared_ptr<MemoryAccount>& account, Kind kind,
                              std::string_view address, std::size_t step_bytes)
    : account_(account != nullptr && account->is_set() ? account : nullptr),
      kind_(kind),
      address_(account_ != nullptr ? address : std::string_view()),
      mask_(account_ != nullptr ? ~(step_bytes - 1) : 0) {}

/// The first words are etcd's ErrTooManyRequests.
Error MemoryAccount::Charge::rejection() const {
  return {Code::kResourceExhausted,
          "etcdserver: too many requests: this client's open " + std::string(plural_of(kind_)) +
              " need more memory than is free under --memory-limit; close some of them"};
}

MemoryAccount::MemoryAccount(Dependencies dependencies)
    : p_(std::move(dependencies)), limit_is_hard_(p_.hard_limit && p_.hard_limit() == p_.limit) {}

std::uint64_t MemoryAccount::refresh_limit() {
  const Lock lock(mutex_);
  follow_hard_limit(p_.clock.now());
  return limit();
}

MemoryAccount::Counts MemoryAccount::counts() const {
  const Lock lock(mutex_);
  return {waiters_.size(), counts_.delayed, counts_.rejected};
}

void MemoryAccount::note(std::size_t bytes) {
  if (!is_set()) return;
  const std::uint64_t noted = unsampled_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes;
  if (noted < limit() / kSamplesPerLimit && p_.clock.now() < next_sample_.load()) return;
  if (const Lock lock(mutex_, std::try_to_lock); lock) refresh(0);
}

/// Takes a sample if the last one is old, or would be after `bytes` more.
void MemoryAccount::refresh(std::size_t bytes) {
  const MonoTime now = p_.clock.now();
  if (now < next_sample_.load() && unsampled_bytes_ + bytes < limit() / kSamplesPerLimit) return;
  const std::uint64_t previous = sampled_bytes_;
  sample(now);
  // A flood of writes frees a whole reserve of copies within one kReleaseInterval.
  if (sampled_bytes_ >= previous + limit() / kSamplesPerLimit && !use().fits(sampled_bytes_))
    next_release_ = now;
  if (hard_limit_ != 0 && (sampled_bytes_ > hard_limit_ / 8 * 7 || !use().fits(sampled_bytes_)))
    release_freed_memory(now);
  if (!is_scanning_ && now >= next_scan_ && shortage().bytes > 0) serve_soon();
}

void MemoryAccount::sample(MonoTime now) {
  follow_hard_limit(now);
  std::erase_if(kept_, [this](const auto& kept) {
    const bool has_ended = kept.first.expired();
    if (has_ended) remove_share(kept.second);
    return has_ended;
  });
  TRUSS_DCHECK(sum_of_values(granted_by_connection_) == granted_[0] + granted_[1] &&
                   reserved_bytes_ <= granted_[0] + granted_[1],
               "the grants do not balance");
  for (const Ledger* ledger : {&open_, &calls_}) {
    TRUSS_DCHECK(sum_of_values(ledger->by_host) == ledger->all &&
                     sum_of_values(ledger->by_connection) <= ledger->all,
                 "the charges do not balance");
  }
  unsampled_bytes_ = 0;
  sampled_bytes_ = p_.used();
  next_sample_ = now + kSampleInterval;
  used_ = sampled_bytes_;
  allowance_ = stream_allowance({limit(), hard_limit_, sampled_bytes_});
  const MemoryUse state = allocated_use();
  const bool crowds_wait = is_crowded(state, base() + open_.all + calls_.all);
  absl::erase_if(slowed_, [&](const auto& entry) {
    const Slowed& slowed = entry.second;
    return now >= slowed.until ||
           !(crowds_wait || must_slow_down(state, slowed.client, slowed.is_call));
  });
  has_slowed_ = !slowed_.empty();

  const std::uint64_t explained = p_.buffers() + open_.all + calls_.all;
  const std::uint64_t rest = sampled_bytes_ - std::min(sampled_bytes_, explained);
  if (now >= period_ends_) {
    lowest_base_ = {rest, now < period_ends_ + kBasePeriod ? lowest_base_[0] : rest};
    period_ends_ = now + kBasePeriod;
  }
  lowest_base_[0] = std::min(lowest_base_[0], rest);
}

/// Freed memory that the allocator still holds must not cause a wait or a rejection.
void MemoryAccount::release_freed_memory(MonoTime now) {
  if (now < next_release_) return;
  next_release_ = now + kReleaseInterval;
  // 4096 stands for all arenas.
  if (mallctl != nullptr) (void)mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
  sample(now);
}

/// Rereads the hard limit. limit() follows it if the two were equal at startup, or if the hard
/// limit has dropped below the configured one.
void MemoryAccount::follow_hard_limit(MonoTime now) {
  if (!p_.hard_limit || now < next_limit_check_) return;
  hard_limit_ = p_.hard_limit();
  next_limit_check_ = now + kHardLimitInterval;
  const bool binds = hard_limit_ != 0 && (limit_is_hard_ || hard_limit_ < p_.limit);
  const std::uint64_t bytes = binds ? hard_limit_ : p_.limit;
  if (limit_.exchange(bytes) != bytes && p_.on_resize) p_.on_resize(bytes);
}

MemoryUse MemoryAccount::use() const {
  return {.limit = limit(),
          .hard_limit = hard_limit_,
          .used = sampled_bytes_ + unsampled_bytes_ + reserved_bytes_,
          .bulk = granted_[static_cast<std::size_t>(Priority::kBulk)],
          .light = granted_[static_cast<std::size_t>(Priority::kLight)]};
}

MemoryUse MemoryAccount::allocated_use() const {
  MemoryUse state = use();
  state.used -= reserved_bytes_;
  return state;
}

bool MemoryAccount::grow(Charge& charge, std::size_t bytes, bool is_final) {
  Lock lock(mutex_);
  const std::size_t before = charge.held_;
  refresh(bytes - before);
  record(charge, bytes);
  Holdings holdings;
  bool is_accepted = is_within_share(charge, holdings);
  if (!is_accepted) {
    record(charge, before);
    release_freed_memory(p_.clock.now());
    record(charge, bytes);
    is_accepted = is_within_share(charge, holdings);
  }
  if (is_accepted && slow_down(charge, bytes - before)) {
    unsampled_bytes_ += bytes - before;
    return true;
  }
  record(charge, before);
  lock.unlock();
  if (is_final) report_rejection(plural_of(charge.kind_), charge.address_, holdings.client);
  return false;
}

/// Sets `holdings` unless half of the memory is free.
bool MemoryAccount::is_within_share(const Charge& charge, Holdings& holdings) {
  if (sampled_bytes_ + unsampled_bytes_ <= hard_limit_ / 2) return true;
  holdings = holdings_of(charge);
  // Calls must not use up the reserve, even if the lasting memory leaves them nothing else.
  if (charge.kind_ == Kind::kCalls && holdings.client > hard_limit_ / 16 &&
      !use().fits(holdings.others + holdings.client))
    return false;
  if (may_hold(holdings)) return true;
  const Totals& hosts = ledger_of(charge.kind_).by_host;
  const std::uint64_t own = hosts.at(host_of_address(charge.address_));
  holdings.on_largest_host =
      std::ranges::all_of(hosts, [own](const auto& host) { return host.second <= own; });
  return may_hold(holdings);
}

/// Delays the client's further input if momentary use fills the memory. Returns false if that does
/// not stop the client's calls from growing, as with responses that it does not read.
bool MemoryAccount::slow_down(const Charge& charge, std::size_t growth) {
  const MemoryUse state = allocated_use();
  const bool crowds_wait = is_crowded(state, base() + open_.all + calls_.all);
  // Waiting cannot help if the lasting memory is too large. may_hold() then allows little.
  if ((state.fits(state.used) && !crowds_wait) || !state.fits(base() + open_.all)) return true;
  const std::uint64_t client = holdings_of(charge).client;
  const bool is_call = charge.kind_ == Kind::kCalls;
  const bool is_large = must_slow_down(state, client, is_call);
  // A new connection has no input to delay. It is served provisionally instead, so that its host
  // cannot keep adding to a crowd that waits.
  if (charge.kind_ == Kind::kConnections)
    return !is_large && (slowed_.empty() || client <= hard_limit_ / 16);
  // The clients of a Unix socket share an address, so all of them would be delayed.
  if (!names_one_connection(charge.address_)) return !is_large;
  const bool in_crowd =
      crowds_wait && is_in_crowd(state, client, ledger_of(charge.kind_).by_connection);
  if (!is_large && !in_crowd) return true;
  const MonoTime until = p_.clock.now() + (in_crowd ? kCrowdSlowedFor : kSlowedFor);
  const auto [entry, is_new] =
      slowed_.try_emplace(connection_of(charge.address_), Slowed{client, is_call, until});
  has_slowed_ = true;
  if (is_new || !is_call || !is_large) return true;
  entry->second.call_growth += growth;
  return entry->second.call_growth <= memory_reserve(hard_limit_) / 2;
}

bool MemoryAccount::delays_input(std::size_t connection) {
  if (!has_slowed_.load(std::memory_order_relaxed)) return false;
  const Lock lock(mutex_);
  refresh(0);
  return slowed_.contains(connection);
}

Holdings MemoryAccount::holdings_of(const Charge& charge) {
  const Ledger& ledger = ledger_of(charge.kind_);
  std::uint64_t client = charge.held_;
  if (charge.kind_ == Kind::kConnections) {
    // A new connection holds little, so it answers for its host. The factor stops a host's new
    // connections well before its established ones.
    client = 2 * ledger.by_host.at(host_of_address(charge.address_));
  } else if (names_one_connection(charge.address_)) {
    client = ledger.by_connection.at(charge.address_);
  }
  const std::uint64_t others = base() + (charge.kind_ == Kind::kCalls ? open_.all : 0);
  return {.limit = hard_limit_, .others = others, .all = ledger.all, .client = client};
}

void MemoryAccount::shrink(Charge& charge, std::size_t bytes) {
  const Lock lock(mutex_);
  record(charge, bytes);
}

void MemoryAccount::record(Charge& charge, std::size_t bytes) {
  const std::uint64_t change = bytes - std::exchange(charge.held_, bytes);  // may wrap around
  const auto apply = [change](Totals& totals, const std::string& name) {
    const auto total = totals.try_emplace(name, 0).first;
    total->second += change;
    if (total->second == 0) totals.erase(total);
  };
  Ledger& ledger = ledger_of(charge.kind_);
  ledger.all += change;
  apply(ledger.by_host, host_of_address(charge.address_));
  if (charge.kind_ != Kind::kConnections) apply(ledger.by_connection, charge.address_);
}

void MemoryAccount::report_rejection(std::string_view what, std::string_view address,
                                     std::uint64_t bytes) {
  {
    const Lock lock(mutex_);
    ++counts_.rejected;
  }
  if (p_.on_reject) p_.on_reject(what, address, bytes);
}

}  // namespace truss::net
