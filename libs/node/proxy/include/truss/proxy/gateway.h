#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/log.h"
#include "truss/common/random.h"
#include "truss/net/io_thread.h"

namespace truss::proxy {

/// Where a member listens, with what an SRV record says of it.
struct Target {
  std::string address;         ///< `host:port`
  std::uint16_t priority = 0;  ///< the smallest is served as long as it answers
  std::uint16_t weight = 0;    ///< share of the clients among those of one priority
};

struct GatewayOptions {
  std::string listen_address = "127.0.0.1:23790";
  std::vector<Target> targets;
  /// A target that didn't answer is passed over until it answers again, which is tried this often.
  Duration retry_delay = std::chrono::minutes(1);
  Duration dial_timeout = std::chrono::seconds(5);  ///< for one target
};

/// Passes TCP connections on to the members of a cluster, without a look into them.
///
/// Thread: the owner's.
class Gateway {
 public:
  /// All references outlive it. `random` is used on `thread` alone.
  Gateway(GatewayOptions options, net::IoThread& thread, Clock& clock, Random& random,
          Logger& logger);
  ~Gateway();  ///< closes every connection
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  /// Returns: the address it listens on. Errors: no targets; one that is the gateway itself; those
  /// of net::Server::listen.
  Result<std::string> start();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::proxy
