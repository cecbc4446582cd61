#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/random.h"

namespace truss::discovery {

/// A DNS SRV record: one location of a service.
struct SrvRecord {
  std::string target;  ///< host name, without the trailing dot
  std::uint16_t port = 0;
  std::uint16_t priority = 0;  ///< lower values are tried first
  std::uint16_t weight = 0;
};

/// Looks up SRV records with the system's name servers or with a given one.
///
/// Thread: not thread-safe. A lookup blocks until the resolver succeeds or gives up.
class SrvLookup {
 public:
  /// \param name_server  for example `127.0.0.1:5300`; if empty, /etc/resolv.conf is used
  explicit SrvLookup(Random& random, std::string name_server = {})
      : random_(random), name_server_(std::move(name_server)) {}

  /// Returns the records of `_SERVICE._tcp.DOMAIN` in the order in which to try them: by priority,
  /// then randomly by weight.
  /// Errors: kNotFound or kUnavailable, with the message `lookup NAME: …`.
  Result<std::vector<SrvRecord>> look_up(const std::string& service, const std::string& domain);

 private:
  void order(std::vector<SrvRecord>& records);

  Random& random_;
  const std::string name_server_;
};

}  // namespace truss::discovery
