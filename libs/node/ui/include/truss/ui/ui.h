#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/cluster/peer_metrics.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/server.h"
#include "truss/server/server.h"

namespace truss::ui {

struct Options {
  /// Asked on a thread of the page; empty: there are no peers.
  std::function<std::vector<cluster::PeerMetrics>()> peer_metrics;
  Logger* logger = nullptr;  ///< hears of failed logins; null: nobody does
};

/// Who reaches a listener.
enum class Visitors : std::uint8_t {
  kAnybody,  ///< as on metrics URLs: the page names keys only after a login
  kClients,  ///< who could read the keys there anyway, unless authentication is on
};

/// The page /ui: one member and its cluster at a look. Looks every few seconds and remembers half
/// an hour; makes the page, and reads a few keys for it, on a thread of its own.
///
/// Life: construct with a started server, install() on each listener's net::Server before it
/// starts; stop the net servers before this, and this before the server::Server.
/// Thread: the owner's.
class Ui {
 public:
  /// All references outlive it.
  Ui(server::Server& server, Runtime& runtime, Options options);
  ~Ui();  ///< stop()
  Ui(const Ui&) = delete;
  Ui& operator=(const Ui&) = delete;

  /// Adds `GET /ui`.
  void install(net::Server& net, Visitors visitors = Visitors::kAnybody);
  /// Ends the thread; open requests are dropped. Idempotent.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::ui
