#include "sd_notify.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <string_view>

#include "signals.h"
#include "truss/common/parse_number.h"
#include "truss/tool/systemd.h"

namespace truss::member {
namespace {

constexpr Duration kBetweenNotifyTries = std::chrono::milliseconds(100);

/// False: it should be tried again. Never blocks.
bool try_notify(std::string_view state) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  return path == nullptr || tool::notify_systemd(path, state) != tool::NotifyResult::kTryAgain;
}

/// All services share systemd's one queue, which may be full while a machine boots.
void notify(const char* state, Executor& loop, Clock& clock) {
  if (try_notify(state)) return;
  loop.post_at(clock.now() + kBetweenNotifyTries,
               [state, &loop, &clock] { notify(state, loop, clock); });
}

/// The variable as a number; 0 if it isn't one.
std::int64_t number_of(const char* variable) {
  const char* text = std::getenv(variable);
  return text == nullptr ? 0 : leading_number<std::int64_t>(text).value_or(0);
}

}  // namespace

void notify_ready(Executor& loop, Clock& clock) { notify("READY=1", loop, clock); }
void notify_alive(Executor& loop, Clock& clock) { notify("WATCHDOG=1", loop, clock); }

void notify_ready() {
  while (!try_notify("READY=1") && sleep_unless_stopped(kBetweenNotifyTries)) {
  }
}

Duration watchdog_interval() {
  const std::int64_t pid = number_of("WATCHDOG_PID");
  if (pid != 0 && pid != getpid()) return {};
  return std::chrono::microseconds(std::max<std::int64_t>(number_of("WATCHDOG_USEC"), 0) / 3);
}

struct Watchdog::Shared {
  Executor& loop;
  Clock& clock;
  const Duration interval;
  const std::function<void()> alive;
  std::mutex mutex;
  Probe probe;  // null: the member stops
};

Watchdog::Watchdog(Executor& loop, Clock& clock, Duration interval, Probe probe,
                   std::function<void()> alive)
    : shared_(new Shared{loop, clock, interval, std::move(alive), {}, std::move(probe)}) {
  loop.post([shared = shared_] { ask(shared); });
}

Watchdog::~Watchdog() {
  std::lock_guard lock(shared_->mutex);
  shared_->probe = nullptr;
}

void Watchdog::ask(const std::shared_ptr<Shared>& shared) {
  std::lock_guard lock(shared->mutex);
  if (shared->probe == nullptr) return;
  shared->probe([shared] { shared->alive(); });
  shared->loop.post_at(shared->clock.now() + shared->interval, [shared] { ask(shared); });
}

}  // namespace truss::member
