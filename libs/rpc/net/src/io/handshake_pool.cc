#include "io/handshake_pool.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <system_error>
#include <utility>

namespace truss::net {
namespace {

/// A thread waits this long for another step before it exits.
constexpr auto kHandshakeThreadIdleTime = std::chrono::milliseconds(100);

}  // namespace

void HandshakePool::run(std::string_view host, Task step) {
  std::unique_lock lock(mutex_);
  if (stopped_ || !provide_thread()) {
    lock.unlock();
    return step();
  }
  steps_.push({std::hash<std::string_view>()(host)}, std::move(step));
  changed_.notify_one();
}

/// Starts a thread if all are busy. Returns false if no thread runs.
bool HandshakePool::provide_thread() {
  const auto unused = std::ranges::find(slots_, false, &Slot::in_use);
  if (idle_threads_ > steps_.size() || unused == slots_.end()) return true;
  try {
    unused->thread = Thread("tls-handshake", [this, &slot = *unused] { work(slot); });
    unused->in_use = true;
    return true;
  } catch (const std::system_error&) {
    return std::ranges::any_of(slots_, &Slot::in_use);
  }
}

void HandshakePool::work(Slot& slot) {
  std::unique_lock lock(mutex_);
  while (true) {
    ++idle_threads_;
    changed_.wait_for(lock, kHandshakeThreadIdleTime, [&] { return stopped_ || !steps_.empty(); });
    --idle_threads_;
    if (steps_.empty()) break;
    Task step = steps_.pop();
    lock.unlock();
    std::exchange(step, nullptr)();
    lock.lock();
  }
  slot.in_use = false;
}

void HandshakePool::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  changed_.notify_all();
  for (Slot& slot : slots_) slot.thread.join();
}

}  // namespace truss::net
