#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/log.h"
#include "truss/common/random.h"
#include "truss/net/channel.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"
#include "truss/net/tls.h"
#include "truss/proxy/endpoint.h"

namespace truss::proxy {

/// Whom the proxy asks, and how.
struct Cluster {
  std::vector<Endpoint> endpoints;  ///< at least one
  net::ChannelOptions channel;      ///< all but its `tls`
  net::TlsProvider tls = nullptr;   ///< of secure endpoints
  Duration sync_interval{0};        ///< how often to ask for the members' client URLs; 0: never
};

struct GrpcProxyOptions {
  Cluster cluster;
  std::string key_prefix;  ///< of every key in the cluster that clients see without it
  /// How clients reach this proxy, told to who asks for the members; empty: they learn of these.
  std::string advertise_client_url;
  /// Where proxies write down their advertise_client_url, each with a lease of `registration_ttl`;
  /// empty: nowhere.
  std::string registration_prefix;
  std::int64_t registration_ttl = 0;  ///< seconds
  std::string host_name;              ///< of this machine
  /// No range tells less than one before, also after a change of the member.
  bool ordered_reads = false;
  /// Before the keys by which etcd's proxies lease what they serve from memory; empty: none do.
  std::string leasing_prefix;
  bool log_calls = false;
};

/// Serves etcd's v3 API to clients and asks a cluster for it: answers ranges that need no consensus
/// from memory while they can't be outdated, makes one watch of many alike and one renewal of those
/// that come together, and holds on to watches while members come and go.
///
/// Life: construct, install() on servers of `thread`, start them; stop() when they have stopped.
/// Thread: the owner's; all work is done on `thread`.
class GrpcProxy {
 public:
  /// All references outlive it.
  GrpcProxy(GrpcProxyOptions options, net::IoThread& thread, Clock& clock, Random& random,
            Logger& logger);
  ~GrpcProxy();  ///< stop()
  GrpcProxy(const GrpcProxy&) = delete;
  GrpcProxy& operator=(const GrpcProxy&) = delete;

  /// Adds every service and the routes of install_http().
  void install(net::Server& server);
  /// Adds /metrics and /health of the cluster, /proxy/metrics and /proxy/health of the proxy.
  void install_http(net::Server& server);
  /// Registers the proxy, if it is to be. After the servers have started.
  void start();
  /// Takes the registration back, and ends everything. Idempotent.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::proxy
