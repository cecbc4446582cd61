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

/// A member's client address, with the priority and weight of its SRV record.
struct Target {
  std::string address;         ///< `host:port`
  std::uint16_t priority = 0;  ///< reachable targets with the lowest value are used
  std::uint16_t weight = 0;    ///< share of connections among targets of equal priority
};

struct GatewayOptions {
  std::string listen_address = "127.0.0.1:23790";
  std::vector<Target> targets;
  /// How often an unreachable target is probed. It is skipped until a probe succeeds.
  Duration retry_delay = std::chrono::minutes(1);
  Duration dial_timeout = std::chrono::seconds(5);  ///< per target
};

/// Forwards TCP connections to the members of a cluster without inspecting the traffic.
///
/// Thread: call all methods from the owner's thread.
class Gateway {
 public:
  /// All references must outlive the gateway. `random` is used only on `thread`.
  Gateway(GatewayOptions options, net::IoThread& thread, Clock& clock, Random& random,
          Logger& logger);
  ~Gateway();  ///< closes every connection
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  /// Starts listening and returns the listen address.
  /// Errors: there are no targets; a target is the gateway's own address; net::Server::listen
  /// fails.
  Result<std::string> start();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::proxy
