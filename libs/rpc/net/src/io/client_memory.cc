#include "truss/net/client_memory.h"

#include <algorithm>
#include <utility>

/// An Account records the memory that one holder, such as a connection, uses for one kind of
/// object. Holdings are the bytes of that kind for the account, for its client host, and for all
/// hosts. An account may grow if the holdings are negligible, or if they are small relative to free
/// memory.
namespace truss::net {
namespace {

/// A host that holds no more than this of one kind is never rejected.
constexpr std::uint64_t kHostAllowanceBytes = 256 << 10;
/// No host is rejected while all hosts together hold at most this, or a sixteenth of the limit.
constexpr std::uint64_t kCommonAllowanceBytes = 2 << 20;
/// An account and a host may hold these multiples of the free memory. The host's is larger, so that
/// one leaking connection leaves room for the other clients on its host.
constexpr std::uint64_t kAccountFactor = 2;
constexpr std::uint64_t kHostFactor = 4;

std::string_view plural_of(ClientMemory::Kind kind) {
  constexpr std::array<std::string_view, 4> kNames = {"connections", "calls", "streams", "watches"};
  return kNames.at(static_cast<std::size_t>(kind));
}

}  // namespace

bool ClientMemory::Holdings::is_negligible(std::uint64_t limit) const {
  return limit == 0 || host <= kHostAllowanceBytes ||
         all_hosts <= std::max(kCommonAllowanceBytes, limit / 16);
}

bool ClientMemory::Holdings::fits(std::uint64_t free_bytes) const {
  return account / kAccountFactor <= free_bytes && host / kHostFactor <= free_bytes;
}

ClientMemory::Account::Account(std::shared_ptr<ClientMemory> memory, Kind kind,
                               std::string_view address, std::size_t step_bytes)
    : memory_(std::move(memory)),
      kind_(kind),
      address_(memory_ != nullptr ? address : std::string_view()),
      mask_(memory_ != nullptr ? ~(step_bytes - 1) : 0) {}

/// The first words are etcd's ErrTooManyRequests.
Error ClientMemory::Account::rejection() const {
  return {Code::kResourceExhausted,
          "etcdserver: too many requests: this client's open " + std::string(plural_of(kind_)) +
              " need more memory than is free under --memory-limit; close some of them"};
}

/// The bytes are recorded before they are checked, so that concurrent requests see each other.
bool ClientMemory::grow(Account& account, std::size_t bytes) {
  const std::size_t before = account.held_;
  const Holdings holdings = set(account, bytes);
  if (holdings.is_negligible(dependencies_.limit())) return true;
  if (holdings.fits(dependencies_.free_after(bytes - before))) return true;
  set(account, before);
  dependencies_.on_reject(plural_of(account.kind_), account.address_, holdings);
  return false;
}

ClientMemory::Holdings ClientMemory::set(Account& account, std::size_t bytes) {
  const std::string_view address = account.address_;
  const std::string_view name = address.substr(0, address.rfind(':'));
  const std::size_t before = std::exchange(account.held_, bytes);
  const std::lock_guard lock(mutex_);
  Totals& totals = totals_.at(static_cast<std::size_t>(account.kind_));
  auto host = totals.by_host.find(name);
  if (host == totals.by_host.end()) host = totals.by_host.emplace(name, 0).first;
  host->second = host->second - before + bytes;
  totals.all_hosts = totals.all_hosts - before + bytes;
  const Holdings holdings{bytes, host->second, totals.all_hosts};
  if (holdings.host == 0) totals.by_host.erase(host);
  return holdings;
}

}  // namespace truss::net
