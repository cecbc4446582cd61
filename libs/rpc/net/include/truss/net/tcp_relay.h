#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/log.h"
#include "truss/net/io_thread.h"

namespace truss::net {

/// Selects the backend for each connection of a TcpRelay.
///
/// Thread: methods are called on the relay's thread and must not block.
class TcpRoute {
 public:
  virtual ~TcpRoute() = default;
  /// Returns the next `host:port` to try for a client, given the addresses that have already failed
  /// for it. Returns nullopt if no address is left.
  virtual std::optional<std::string> next(const std::vector<std::string>& tried) = 0;
  virtual void reached(const std::string& address) = 0;
  virtual void failed(const std::string& address, const Error& why) = 0;
};

/// Accepts TCP connections and forwards their bytes unchanged in both directions. Each direction
/// closes independently, so a client that half-closes its connection can still read. The relay
/// buffers at most one read per direction.
///
/// Thread: call the methods from the owner's thread. The I/O runs on `thread`.
class TcpRelay {
 public:
  /// All references must outlive the relay.
  /// \param dial_timeout  the timeout for connecting to one address
  TcpRelay(IoThread& thread, Logger& logger, TcpRoute& route, Duration dial_timeout);
  ~TcpRelay();  ///< calls stop()
  TcpRelay(const TcpRelay&) = delete;
  TcpRelay& operator=(const TcpRelay&) = delete;

  /// Binds `address` and starts accepting clients. Result and errors: as for Server::listen.
  Result<std::string> listen(const std::string& address);
  /// Tests whether `address` accepts a connection. Calls `done` once on `thread`, unless the relay
  /// is stopped first.
  void probe(const std::string& address, std::function<void(Result<> reached)> done);
  /// Closes every connection. Idempotent.
  void stop();

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::net
