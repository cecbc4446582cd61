#pragma once

#include <memory>

#include "shared_watches.h"
#include "truss/common/clock.h"
#include "truss/net/io_thread.h"

namespace truss::proxy {

/// Detects that the upstream member has lost its leader. It watches an unused key on a stream that
/// requires a leader, which the member then ends. A partitioned member still responds, but its
/// watches receive no more events, so the proxy must move them to another member.
///
/// Lives on: the proxy's thread.
class LeaderWatch {
 public:
  /// All references must outlive this object.
  LeaderWatch(SharedWatches& shared_watches, net::IoThread& thread, Clock& clock)
      : shared_watches_(shared_watches), thread_(thread), clock_(clock) {}

  void start();
  void stop() { alive_.reset(); }

 private:
  class Watch;

  void restart_after(Duration pause);

  SharedWatches& shared_watches_;
  net::IoThread& thread_;
  Clock& clock_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< lets timers detect a stop
};

}  // namespace truss::proxy
