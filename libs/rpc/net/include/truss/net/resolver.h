#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"

namespace truss::net {

enum class LookupKind : std::uint8_t {
  kAddresses,  ///< the IPv4 and IPv6 addresses of a host; an IP address resolves to itself
  kNames,      ///< the names of an IP address (reverse lookup)
  kServices,   ///< SRV records of `_service._tcp.domain`
};

/// One record of a lookup result. Port, priority and weight are set only for SRV records.
struct NameRecord {
  std::string host;  ///< `127.0.0.1`, `::1`, or a name without its trailing dot
  std::uint16_t port = 0;
  std::uint16_t priority = 0;
  std::uint16_t weight = 0;
};

/// The result of a lookup. A successful result has at least one record.
/// Errors, with the prefix `lookup NAME: `: kNotFound if the name does not exist; kDeadlineExceeded
/// on a timeout; kUnavailable if a name server fails; kCanceled if the resolver was stopped.
using NameRecords = Result<std::vector<NameRecord>>;

/// The default lookup timeout.
inline constexpr Duration kLookupLimit = std::chrono::seconds(30);

/// Resolves names as etcd does, using /etc/hosts, /etc/resolv.conf and /etc/nsswitch.conf. The
/// files are reread for each lookup. Lookups run concurrently on one thread, which starts with the
/// first, so a slow name delays only its own callers. Concurrent identical queries share one
/// lookup. Results are not cached.
///
/// Thread: any.
class Resolver {
 public:
  using Done = absl::AnyInvocable<void(NameRecords)>;

  /// \param name_servers  a list such as `127.0.0.1:5300,…`, or empty for the system's servers
  explicit Resolver(std::string name_servers = {});
  ~Resolver();  ///< calls stop()
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  /// Starts a lookup and calls `done` once, within `limit` of real time. `done` runs either inside
  /// this call or on the resolver's thread, and must not block.
  void look_up(LookupKind kind, const std::string& name, Duration limit, Done done);
  /// Resolves all `names` concurrently, blocks until they finish, and returns the results in the
  /// same order. Do not call it on a thread that serves requests.
  std::vector<NameRecords> await(LookupKind kind, const std::vector<std::string>& names,
                                 Duration limit = kLookupLimit);
  /// Cancels all pending and future lookups without waiting for a name server. Do not call it from
  /// a callback.
  void stop();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// Whether `host` is an IP address, such as `127.0.0.1`, `::1` or `fe80::1%eth0`.
bool is_numeric_host(const std::string& host);
/// Selects one address as Go does: the first IPv4 address, or else the first address. `addresses`
/// must not be empty.
std::string preferred_address(const std::vector<NameRecord>& addresses);

}  // namespace truss::net
