#pragma once

#include "calls/context.h"
#include "calls/dispatcher.h"
#include "endpoints/health_log.h"
#include "endpoints/metrics.h"
#include "truss/net/server.h"

namespace truss::api {

/// /version, /health, /livez, /readyz, /metrics, /debug/vars, 404 for the rest; CORS and host
/// check. Source: server/etcdserver/api/etcdhttp, server/embed/serve.go.
class HttpEndpoints {
 public:
  HttpEndpoints(Context& context, Dispatcher& dispatcher)
      : context_(context), dispatcher_(dispatcher) {}
  void install(net::Server& net);
  void install_metrics(net::Server& net);
  void guard_peer_port(net::Server& net);

 private:
  bool is_listed_host(const net::HttpRequest& request) const;
  bool is_peer_host(std::string_view host) const;
  bool has_foreign_origin(const net::HttpRequest& request) const;
  bool filter_metrics(const net::HttpRequest& request, net::HttpReply& reply) const;
  bool filter_peers(const net::HttpRequest& request, net::HttpReply& reply) const;
  void add_metrics_routes(net::Server& net);
  bool would_mistake_user(const net::HttpRequest& request) const;
  bool filter(const net::HttpRequest& request, net::HttpReply& reply, net::Metadata& extra);
  void metrics(const net::HttpRequest& request, net::HttpReply& reply);
  void send_metrics(net::HttpReply& reply, bool gzip);
  void version(net::HttpReply& reply);
  void health(const net::HttpRequest& request, net::HttpReply reply);
  void answer_health(net::HttpReply& reply, const std::string& reason);
  void debug_vars(net::HttpReply& reply);

  Context& context_;
  Dispatcher& dispatcher_;
  HealthCounters health_;
  HealthLog health_log_{context_.logger, context_.clock};
};

}  // namespace truss::api
