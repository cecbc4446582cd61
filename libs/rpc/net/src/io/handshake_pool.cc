#include "io/handshake_pool.h"

#include <functional>
#include <system_error>
#include <utility>

namespace truss::net {

void HandshakePool::run(std::string_view host, bool is_first_step, Task step) {
  std::unique_lock lock(mutex_);
  if (stopped_ || !provide_thread()) {
    lock.unlock();
    return step();
  }
  // The queue rotates among hosts, and within a host between new and started handshakes.
  steps_.push({std::hash<std::string_view>()(host), is_first_step ? 1U : 0U}, std::move(step));
  changed_.notify_one();
}

/// Starts a thread if all are busy. Returns false if no thread runs.
bool HandshakePool::provide_thread() {
  if (idle_threads_ > steps_.size() || threads_.size() == max_threads_) return true;
  try {
    threads_.emplace_back("tls-handshake", [this] { work(); });
    return true;
  } catch (const std::system_error&) {
    return !threads_.empty();
  }
}

void HandshakePool::work() {
  std::unique_lock lock(mutex_);
  while (true) {
    ++idle_threads_;
    changed_.wait(lock, [&] { return stopped_ || !steps_.empty(); });
    --idle_threads_;
    if (steps_.empty()) break;
    Task step = steps_.pop();
    lock.unlock();
    std::exchange(step, nullptr)();
    lock.lock();
  }
}

void HandshakePool::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  changed_.notify_all();
  for (Thread& thread : threads_) thread.join();
}

}  // namespace truss::net
