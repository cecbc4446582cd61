#pragma once

#include <memory>

#include "truss/common/clock.h"
#include "truss/net/io_thread.h"
#include "upstream.h"

namespace truss::proxy {

/// Asks the cluster for its members' client URLs from time to time, and goes by them.
///
/// Lives on: the proxy's thread.
class EndpointSync {
 public:
  /// All are borrowed. \param interval  zero: never
  EndpointSync(Upstream& upstream, net::IoThread& thread, Clock& clock, Duration interval);

  void start() { wait(); }
  void stop() { alive_.reset(); }

 private:
  void wait();
  void ask();

  Upstream& upstream_;
  net::IoThread& thread_;
  Clock& clock_;
  const Duration interval_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace truss::proxy
