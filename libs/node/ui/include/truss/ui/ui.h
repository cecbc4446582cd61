#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/cluster/peer_metrics.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/certificate_validity.h"
#include "truss/net/server.h"
#include "truss/server/server.h"

namespace truss::ui {

struct Options {
  /// Returns the metrics of the peer connections. It is called on the page's thread. Leave it empty
  /// if there are no peers.
  std::function<std::vector<cluster::PeerMetrics>()> peer_metrics;
  Logger* logger = nullptr;  ///< logs failed logins; may be null
  /// Returns the loaded certificates. It is called on the page's thread, and may be empty.
  std::function<std::vector<net::LoadedCertificate>()> certificates{};
};

/// The kind of visitor that can reach a listener.
enum class Visitors : std::uint8_t {
  kAnybody,  ///< a metrics listener: key prefixes are shown only after a login
  /// A client listener: without authentication, its visitors can read all keys anyway.
  kClients,
};

/// Serves /ui, the status page of one member and its cluster. It samples counters every ten seconds
/// and keeps 30 minutes of them. It renders the page, and reads a few keys for it, on its own
/// thread.
///
/// Lifetime: construct it with a started server, and call install() on each net::Server before that
/// starts. Stop the net servers first, then this object, then the server::Server.
/// Thread: call all methods from the owner's thread.
class Ui {
 public:
  /// `server` and `runtime` must outlive this object.
  Ui(server::Server& server, Runtime& runtime, Options options);
  ~Ui();  ///< calls stop()
  Ui(const Ui&) = delete;
  Ui& operator=(const Ui&) = delete;

  /// Adds `GET /ui`.
  void install(net::Server& net, Visitors visitors = Visitors::kAnybody);
  /// Stops the thread and drops pending requests. Idempotent.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::ui
