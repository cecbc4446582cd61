#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "truss/archive/host.h"
#include "truss/archive/monitor.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"

namespace truss::net {
class Server;
}

namespace truss::snapctl {

/// Serves an archiver's /metrics and /health over HTTP until it is destroyed.
class MetricsServer {
 public:
  /// Both arguments are borrowed.
  MetricsServer(Clock& clock, const archive::Monitor& monitor);
  ~MetricsServer();
  /// Starts serving on `HOST:PORT`. Returns: the bound address. *Errors:* those of
  /// Server::listen().
  Result<std::string> listen(const std::string& address);

 private:
  std::unique_ptr<Logger> logger_;
  std::unique_ptr<net::Server> server_;
};

/// Reports an archiver's state to systemd, if NOTIFY_SOCKET is set. It feeds the watchdog unless
/// the archiver hangs, and reports a stalled backup in the unit's status. Both arguments are
/// borrowed.
class SystemdNotifier {
 public:
  SystemdNotifier(const archive::Host& host, const archive::Monitor& monitor);
  ~SystemdNotifier();

 private:
  void run();

  const archive::Host& host_;
  const archive::Monitor& monitor_;
  std::atomic<bool> stopping_{false};
  Thread thread_;
};

}  // namespace truss::snapctl
