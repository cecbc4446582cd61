#pragma once

#include <memory>

#include "truss/common/clock.h"
#include "truss/net/io_thread.h"
#include "upstream.h"

namespace truss::proxy {

/// Periodically fetches the members' client URLs and makes them the upstream endpoints.
///
/// Lives on: the proxy's thread.
class EndpointSync {
 public:
  /// All references must outlive this object. An `interval` of zero disables syncing.
  EndpointSync(Upstream& upstream, net::IoThread& thread, Clock& clock, Duration interval);

  void start() { wait(); }
  void stop() { alive_.reset(); }

 private:
  /// Schedules the next ask().
  void wait();
  /// Fetches the member list. If that fails, the endpoints stay unchanged.
  void ask();

  Upstream& upstream_;
  net::IoThread& thread_;
  Clock& clock_;
  const Duration interval_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace truss::proxy
