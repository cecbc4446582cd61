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

/// The cluster behind the proxy, and how to connect to it.
struct Cluster {
  std::vector<Endpoint> endpoints;  ///< at least one
  net::ChannelOptions channel;      ///< its `tls` field is ignored
  net::TlsProvider tls = nullptr;   ///< used for secure endpoints
  Duration sync_interval{0};        ///< how often to fetch the members' client URLs; 0: never
  /// How long a member may leave a health check without a response before the proxy moves to
  /// another member that responds.
  Duration failover_timeout = std::chrono::seconds(2);
};

struct GrpcProxyOptions {
  Cluster cluster;
  std::string key_prefix;  ///< prepended to every key in the cluster; hidden from clients
  /// The URL at which clients reach this proxy, which MemberList returns. If it is empty,
  /// MemberList returns the cluster's members.
  std::string advertise_client_url;
  /// The key prefix under which each proxy registers its advertise_client_url, with a lease of
  /// `registration_ttl`. If it is empty, the proxy does not register.
  std::string registration_prefix;
  std::int64_t registration_ttl = 0;  ///< seconds
  std::string host_name;              ///< host name of this machine
  /// Ensures that a range never returns an older revision than an earlier response, even after the
  /// proxy switches to another member.
  bool ordered_reads = false;
  /// The prefix of the keys with which etcd's leasing proxies claim the keys that they cache. Empty
  /// if leasing is not used.
  std::string leasing_prefix;
  bool log_calls = false;
};

/// Serves etcd's v3 API and forwards requests to a cluster. It caches serializable ranges until
/// they may be stale, coalesces identical watches and lease renewal streams, and keeps watches
/// alive when members fail.
///
/// Lifetime: construct it, call install() on servers that run on `thread`, then start them. Call
/// stop() after the servers have stopped.
/// Thread: call all methods from the owner's thread. All work runs on `thread`.
class GrpcProxy {
 public:
  /// All references must outlive the proxy.
  GrpcProxy(GrpcProxyOptions options, net::IoThread& thread, Clock& clock, Random& random,
            Logger& logger);
  ~GrpcProxy();  ///< calls stop()
  GrpcProxy(const GrpcProxy&) = delete;
  GrpcProxy& operator=(const GrpcProxy&) = delete;

  /// Adds every service and the routes of install_http().
  void install(net::Server& server);
  /// Adds /metrics and /health for the cluster, and /proxy/metrics and /proxy/health for the proxy.
  void install_http(net::Server& server);
  /// Starts background work and, if configured, registers the proxy. Call it after the servers have
  /// started.
  void start();
  /// Deregisters the proxy and ends all calls and streams. Idempotent.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::proxy
