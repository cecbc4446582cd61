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
  kAddresses,  ///< of a host, IPv4 and IPv6; a numeric host is its own answer
  kNames,      ///< of a numeric address
  kServices,   ///< SRV records of `_service._tcp.domain`
};

/// One answer of a look-up. The numbers are those of an SRV record.
struct NameRecord {
  std::string host;  ///< `127.0.0.1`, `::1`, or a name without its last dot
  std::uint16_t port = 0;
  std::uint16_t priority = 0;
  std::uint16_t weight = 0;
};

/// At least one record. Errors, as `lookup NAME: …`: kNotFound (there is no such name),
/// kDeadlineExceeded (no answer), kUnavailable (a name server fails), kCanceled (stopped).
using NameRecords = Result<std::vector<NameRecord>>;

/// For callers without a limit of their own.
inline constexpr Duration kLookupLimit = std::chrono::seconds(30);

/// Looks names up in /etc/hosts and by the name servers of /etc/resolv.conf, which are read anew
/// each time. Look-ups run side by side on a thread that starts with the first of them, so a name
/// without an answer delays only those who ask for it. Callers with the same question share one
/// look-up; nothing is cached.
///
/// Thread: any.
class Resolver {
 public:
  using Done = absl::AnyInvocable<void(NameRecords)>;

  /// \param name_servers  `127.0.0.1:5300,…`; empty: the machine's
  explicit Resolver(std::string name_servers = {});
  ~Resolver();  ///< stop()
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  /// Calls `done` once, within `limit` of real time: on the resolver's thread, which it must not
  /// block, or inside this call.
  void look_up(LookupKind kind, const std::string& name, Duration limit, Done done);
  /// Looks all up at once and waits. Returns: their answers, in order. Not on a thread that serves.
  std::vector<NameRecords> await(LookupKind kind, const std::vector<std::string>& names,
                                 Duration limit = kLookupLimit);
  /// Cancels open and later look-ups without waiting for a name server. Not from a callback.
  void stop();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// Whether `host` is an address already: `127.0.0.1`, `::1`, `fe80::1%eth0`.
bool is_numeric_host(const std::string& host);
/// The one that Go takes where one must do: the first of IPv4, if any. `addresses`: not empty.
std::string preferred_address(const std::vector<NameRecord>& addresses);

}  // namespace truss::net
