#pragma once

#include <memory>

#include "shared_watches.h"
#include "truss/common/clock.h"
#include "truss/net/io_thread.h"

namespace truss::proxy {

/// Watches a key that nobody writes, on a stream that a member ends once it has lost its leader.
/// A member that is cut off from the others answers, but its watches hear nothing more: by this the
/// proxy learns of it, and leads them to another one.
///
/// Lives on: the proxy's thread.
class LeaderWatch {
 public:
  /// All are borrowed.
  LeaderWatch(SharedWatches& shared_watches, net::IoThread& thread, Clock& clock)
      : shared_watches_(shared_watches), thread_(thread), clock_(clock) {}

  void start();
  void stop() { alive_.reset(); }

 private:
  class Watch;

  void look_after(Duration pause);

  SharedWatches& shared_watches_;
  net::IoThread& thread_;
  Clock& clock_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< for timers
};

}  // namespace truss::proxy
