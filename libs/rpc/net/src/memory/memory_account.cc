// The measuring part of MemoryAccount, and its charges.
// The memory use is the last sample, plus what has been granted or noted since. The lasting use is
// base() plus the charges. base() is the lowest recent sample without charges and message buffers,
// so no client's burst can raise it.

#include "truss/net/memory_account.h"

#include <algorithm>
#include <utility>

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
/// A host that leaks on one connection after another must still leave room for other hosts.
constexpr std::uint64_t kHeldPerByteForOtherHosts = 16;
/// A container can be resized while it runs.
constexpr Duration kHardLimitInterval = std::chrono::seconds(1);
/// Linux charges a cgroup for page tables and thread stacks, and for the objects of each socket.
constexpr std::uint64_t kKernelBytesPerProcess = 2 << 20;
constexpr std::uint64_t kKernelBytesPerConnection = 4 << 10;

std::string_view plural_of(MemoryAccount::Kind kind) {
  constexpr std::array<std::string_view, 4> kNames = {"connections", "streams", "watches", "calls"};
  return kNames.at(static_cast<std::size_t>(kind));
}

std::string host_of_address(const std::string& address) {
  return address.substr(0, address.rfind(':'));
}

template <class Map>
std::uint64_t value_of(const Map& totals, const std::string& name) {
  const auto total = totals.find(name);
  return total == totals.end() ? 0 : total->second;
}

/// `change` may have wrapped around.
template <class Map>
void add_to(Map& totals, const std::string& name, std::uint64_t change) {
  if (change == 0) return;
  const auto total = totals.try_emplace(name, 0).first;
  total->second += change;
  if (total->second == 0) totals.erase(total);
}

/// Values above `most` do not count.
template <class Map>
std::uint64_t sum_of_values(const Map& totals, std::uint64_t most = UINT64_MAX) {
  std::uint64_t sum = 0;
  for (const auto& total : totals) sum += total.second <= most ? total.second : 0;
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
  return counts_;
}

std::uint64_t MemoryAccount::kernel_bytes() const {
  const Lock lock(mutex_);
  return estimate_kernel_bytes() + measure_socket_bytes();
}

std::uint64_t MemoryAccount::measure_socket_bytes() const {
  if (!counts_sockets() || hard_limit_ == 0) return 0;
  return std::max(p_.sockets(), p_.beyond_limit) - p_.beyond_limit;
}

std::uint64_t MemoryAccount::estimate_kernel_bytes() const {
  if (!p_.counts_kernel_memory || hard_limit_ == 0) return 0;
  return kKernelBytesPerProcess + kKernelBytesPerConnection * connections_;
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
  const MemoryThresholds at = thresholds();
  if (sampled_bytes_ > at.full) {
    // A flood of writes frees a whole reserve of copies within one kReleaseInterval.
    if (sampled_bytes_ >= previous + limit() / kSamplesPerLimit) next_release_ = now;
    release_freed_memory(now);
  }
  const bool may_lack_memory = sampled_bytes_ > at.enforced || delays_input_;
  if (!is_scanning_ && now >= next_scan_ && may_lack_memory) serve_soon();
}

void MemoryAccount::sample(MonoTime now) {
  follow_hard_limit(now);
  std::erase_if(kept_, [this](const auto& kept) {
    const bool has_ended = kept.first.expired();
    if (has_ended) remove_share(kept.second);
    return has_ended;
  });
  TRUSS_DCHECK(sum_of_values(granted_by_connection_) == granted_bytes() &&
                   reserved_bytes_ <= granted_bytes(),
               "the grants do not balance");
  for (const Ledger* ledger : {&open_, &calls_}) {
    TRUSS_DCHECK(sum_of_values(ledger->by_host) == ledger->all &&
                     sum_of_values(ledger->by_connection) <= ledger->all,
                 "the charges do not balance");
  }
  unsampled_bytes_ = 0;
  const std::uint64_t sockets = measure_socket_bytes();
  sampled_bytes_ = p_.used() + estimate_kernel_bytes() + sockets;
  next_sample_ = now + kSampleInterval;
  used_ = sampled_bytes_;
  delays_input_ = must_delay_input(thresholds(), sampled_bytes_, calls_.all);
  allowance_ = stream_allowance(thresholds(), sampled_bytes_);

  const std::uint64_t explained = p_.buffers() + sockets + open_.all + calls_.all;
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
  const std::uint64_t bytes = binds ? hard_limit_.load() : p_.limit;
  if (limit_.exchange(bytes) != bytes && p_.on_resize) p_.on_resize(bytes);
}

bool MemoryAccount::grow(Charge& charge, std::size_t bytes, bool is_final) {
  Lock lock(mutex_);
  const std::size_t growth = bytes - charge.held_;
  refresh(growth);
  Holdings holdings = holdings_of(charge, growth, false);
  if (!may_hold(thresholds(), holdings)) {
    release_freed_memory(p_.clock.now());
    holdings = holdings_of(charge, growth, true);
  }
  if (may_hold(thresholds(), holdings)) {
    record(charge, bytes);
    unsampled_bytes_ += growth;
    return true;
  }
  lock.unlock();
  if (is_final) report_rejection(plural_of(charge.kind_), charge.address_, holdings.own);
  return false;
}

/// Holdings::similar takes a pass over all clients, so it is an upper bound unless `with_similar`.
Holdings MemoryAccount::holdings_of(const Charge& charge, std::size_t growth, bool with_similar) {
  const Ledger& ledger = ledger_of(charge.kind_);
  const std::uint64_t host = value_of(ledger.by_host, host_of_address(charge.address_)) + growth;
  const std::uint64_t connection = growth + (names_one_connection(charge.address_)
                                                 ? value_of(ledger.by_connection, charge.address_)
                                                 : charge.held_);
  // A new connection holds little, so it answers for its host.
  const bool is_new = charge.kind_ == Kind::kConnections;
  Holdings holdings{.used = allocated() + growth,
                    .granted = granted_bytes() - reserved_bytes_,
                    .all = ledger.all + growth,
                    .own = is_new ? host : connection,
                    .are_calls = charge.kind_ == Kind::kCalls};
  if (!with_similar) return holdings;
  std::uint64_t similar = sum_of_values(ledger.by_host, kSimilarHolding * host);
  // The connections of a Unix socket count as one, so they cannot be compared.
  if (!is_new && names_one_connection(charge.address_)) {
    const std::uint64_t for_other_hosts = holdings.are_calls ? 0 : host / kHeldPerByteForOtherHosts;
    const std::uint64_t most = kSimilarHolding * connection;
    std::uint64_t alike = sum_of_values(ledger.by_connection, most);
    // Large uploads that have only begun must not crowd out smaller requests.
    for (const auto& [address, announced] : ledger.announced) {
      const std::uint64_t held = value_of(ledger.by_connection, address);
      if (held <= most && held + announced > most + kSimilarHolding * charge.announced_)
        alike -= held;
    }
    similar = std::min(similar, for_other_hosts + alike);
  }
  holdings.similar = similar + growth;
  return holdings;
}

void MemoryAccount::shrink(Charge& charge, std::size_t bytes) {
  const Lock lock(mutex_);
  record(charge, bytes);
}

void MemoryAccount::record(Charge& charge, std::size_t bytes) {
  if (charge.kind_ == Kind::kConnections) {
    if (charge.held_ == 0) ++connections_;
    if (bytes == 0) --connections_;
  }
  const std::uint64_t change = bytes - std::exchange(charge.held_, bytes);  // may wrap around
  Ledger& ledger = ledger_of(charge.kind_);
  ledger.all += change;
  delays_input_ = must_delay_input(thresholds(), allocated(), calls_.all);
  add_to(ledger.by_host, host_of_address(charge.address_), change);
  if (charge.kind_ != Kind::kConnections) add_to(ledger.by_connection, charge.address_, change);
  const std::size_t announced = bytes == 0 ? 0 : charge.announced_;
  add_to(ledger.announced, charge.address_,
         announced - std::exchange(charge.recorded_announcement_, announced));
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
