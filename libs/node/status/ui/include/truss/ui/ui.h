#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/api/usage.h"
#include "truss/api/view_login.h"
#include "truss/cluster/peer_metrics.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/certificate_validity.h"
#include "truss/net/http_client.h"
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
  /// Returns the clients' resource usage. It is called on the page's thread.
  std::function<api::UsageReport()> usage{};
  /// Receives every accepted or rejected login. It is called on the page's thread, and may be
  /// empty.
  std::function<void(const api::ViewLogin&)> on_login{};
  net::HttpClientOptions peer_calls{};  ///< for requests to the other members
  /// A gRPC client without a token is the user that its certificate names.
  bool common_names = false;
  /// The client URLs and the metrics URLs that serve /ui, for the links on other members' pages.
  std::vector<std::string> client_pages{};
  std::vector<std::string> metrics_pages{};
};

/// The kind of visitor that can reach a listener.
enum class Visitors : std::uint8_t {
  kAnybody,  ///< a metrics listener: clients and key prefixes are shown only after a login
  /// A client listener: without authentication, its visitors can read all keys anyway.
  kClients,
};

/// Serves the status of the cluster as a page, as JSON, and to `peerbench top`. It looks for events
/// every second, and keeps 30 minutes of counter samples. It asks the other members only when it
/// gets a request. All this runs on its own thread.
///
/// Lifetime: construct it with a started server, and install the routes on each net::Server before
/// that starts. Stop this object before the server::Server, and the net servers before this object
/// is destroyed.
/// Thread: call all methods from the owner's thread.
class Ui {
 public:
  /// All references must outlive this object. Requests to other members use `peer_thread`.
  Ui(server::Server& server, Runtime& runtime, net::IoThread& peer_thread, Options options);
  ~Ui();  ///< calls stop()
  Ui(const Ui&) = delete;
  Ui& operator=(const Ui&) = delete;

  /// Adds `GET /ui`.
  void install_page(net::Server& net, Visitors visitors);
  /// Adds a 404 response for `/ui` that says how to get the page.
  static void install_page_hint(net::Server& net);
  /// Adds `GET /top`.
  void install_json(net::Server& net, Visitors visitors);
  /// Adds the method of `peerbench top`. Use it only on the client port.
  void install_grpc(net::Server& net);
  /// Adds `GET /members/report`. Use it only on the peer port, because it needs no login.
  void install_for_peers(net::Server& net);
  /// Stops the thread and drops pending requests. Idempotent.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::ui
