#pragma once

#include <functional>
#include <string>

#include "key_space.h"
#include "shared_watches.h"
#include "truss/common/clock.h"
#include "truss/net/http_client.h"
#include "truss/net/server.h"
#include "upstream.h"

namespace truss::proxy {

/// Serves /metrics and /health for the cluster, and /proxy/metrics and /proxy/health for the proxy.
///
/// Lives on: the proxy's thread.
class HttpRoutes {
 public:
  /// All references must outlive this object. `metrics` returns the body of /proxy/metrics.
  HttpRoutes(Upstream& upstream, const KeySpace& space, SharedWatches& shared_watches,
             net::IoThread& thread, Clock& clock, const net::TlsProvider& tls,
             std::function<std::string()> metrics);

  void install(net::Server& server);
  void stop();

 private:
  /// Receives the result of a health check: an error message, or an empty string on success.
  using Verdict = std::function<void(std::string failure)>;
  void check_read(const Verdict& verdict);
  void check_watch(const Verdict& verdict);
  void pass_metrics(const net::HttpReply& reply);

  Upstream& upstream_;
  const KeySpace& space_;
  SharedWatches& shared_watches_;
  net::IoThread& thread_;
  Clock& clock_;
  const std::function<std::string()> metrics_;
  std::unique_ptr<net::HttpClient> client_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< lets timers detect a stop
};

}  // namespace truss::proxy
