#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/random.h"

namespace truss::discovery {

/// Where a domain says that a service is.
struct SrvRecord {
  std::string target;  ///< name without the last dot
  std::uint16_t port = 0;
  std::uint16_t priority = 0;  ///< the smallest is to be asked first
  std::uint16_t weight = 0;
};

/// Looks up SRV records, by the name servers of this machine or by one that is given.
///
/// Thread: one; blocks for as long as the resolver tries.
class SrvLookup {
 public:
  /// \param name_server  `127.0.0.1:5300`; empty: those of /etc/resolv.conf
  explicit SrvLookup(Random& random, std::string name_server = {})
      : random_(random), name_server_(std::move(name_server)) {}

  /// Records of `_SERVICE._tcp.DOMAIN` in the order in which they are to be tried: by priority, and
  /// at random by weight among equals. Errors: kNotFound, kUnavailable: `lookup NAME: …`.
  Result<std::vector<SrvRecord>> look_up(const std::string& service, const std::string& domain);

 private:
  void order(std::vector<SrvRecord>& records);

  Random& random_;
  const std::string name_server_;
};

}  // namespace truss::discovery
