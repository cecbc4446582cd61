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

/// /metrics and /health of the cluster, /proxy/metrics and /proxy/health of the proxy.
///
/// Lives on: the proxy's thread.
class HttpRoutes {
 public:
  /// All are borrowed. \param metrics  the text of /proxy/metrics
  HttpRoutes(Upstream& upstream, const KeySpace& space, SharedWatches& shared_watches,
             net::IoThread& thread, Clock& clock, const net::TlsProvider& tls,
             std::function<std::string()> metrics);

  void install(net::Server& server);
  void stop();

 private:
  /// Gets what is wrong; empty: nothing.
  using Verdict = std::function<void(std::string trouble)>;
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
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< for timers
};

}  // namespace truss::proxy
