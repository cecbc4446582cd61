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

/// Says where connections go.
///
/// Thread: called on the relay's; must not block.
class TcpRoute {
 public:
  virtual ~TcpRoute() = default;
  /// `host:port` for a client that was led in vain to those `tried`; nullopt: there is no other.
  virtual std::optional<std::string> next(const std::vector<std::string>& tried) = 0;
  virtual void reached(const std::string& address) = 0;
  virtual void failed(const std::string& address, const Error& why) = 0;
};

/// Takes TCP connections and passes their bytes on as they are, both ways, each end's end apart:
/// who has sent all may still read. Holds no more of a connection than one piece that its other
/// end hasn't taken.
///
/// Thread: the owner's; the work is done on `thread`.
class TcpRelay {
 public:
  /// All are borrowed. \param dial_timeout  for one address
  TcpRelay(IoThread& thread, Logger& logger, TcpRoute& route, Duration dial_timeout);
  ~TcpRelay();  ///< stop()
  TcpRelay(const TcpRelay&) = delete;
  TcpRelay& operator=(const TcpRelay&) = delete;

  /// Binds, and takes clients from then on. Returns and errors: as Server::listen.
  Result<std::string> listen(const std::string& address);
  /// Connects to an address and hangs up. `done` comes once, on `thread`, unless stopped before.
  void probe(const std::string& address, std::function<void(Result<> reached)> done);
  /// Closes every connection. Idempotent.
  void stop();

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::net
