#pragma once

#include <functional>
#include <memory>

#include "truss/common/clock.h"
#include "truss/common/executor.h"

namespace truss::member {

/// Tells systemd, if it asked (`NOTIFY_SOCKET`), that the member serves clients. While its queue is
/// full, `loop` goes on trying.
void notify_ready(Executor& loop, Clock& clock);
/// Likewise for a main thread that has nothing else to do: waits for room, or for a stop signal.
void notify_ready();
/// Tells it that the member is alive.
void notify_alive(Executor& loop, Clock& clock);
/// How often to say that: a third of the unit's WatchdogSec; zero: never.
Duration watchdog_interval();

/// Says regularly that the member is alive, as long as its loops turn: each time `loop` asks the
/// member something by `probe`, and only an answer counts, be it an error. A quorum that is lost or
/// a disk that hangs doesn't silence it, since a restart would mend neither.
///
/// Thread: the owner's; when the destructor returns no call of `probe` begins.
class Watchdog {
 public:
  /// Calls its argument once, from any thread, when the member has answered.
  using Probe = std::function<void(std::function<void()> answered)>;

  Watchdog(Executor& loop, Clock& clock, Duration interval, Probe probe,
           std::function<void()> alive);
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

 private:
  struct Shared;
  static void ask(const std::shared_ptr<Shared>& shared);
  std::shared_ptr<Shared> shared_;
};

}  // namespace truss::member
