#include "log_queue.h"

#include <pthread.h>

#include <utility>

namespace truss {

LogQueue::LogQueue(Output output, Limits limits) {
  shared_->output = std::move(output);
  shared_->limits = limits;
  thread_ = std::thread([shared = shared_] { shared->drain(); });
  ::pthread_setname_np(thread_.native_handle(), "log");
}

LogQueue::~LogQueue() {
  Shared& shared = *shared_;
  std::unique_lock lock(shared.mutex);
  shared.stopping = true;
  shared.changed.notify_all();
  const bool stopped =
      shared.changed.wait_for(lock, shared.limits.stop_timeout, [&] { return shared.stopped; });
  lock.unlock();
  stopped ? thread_.join() : thread_.detach();
}

void LogQueue::push(LogLevel level, std::string line) {
  Shared& shared = *shared_;
  std::unique_lock lock(shared.mutex);
  const bool is_last = level >= LogLevel::kFatal;
  if (shared.bytes >= shared.limits.queued_bytes && !is_last) {
    ++shared.dropped;
    return;
  }
  shared.bytes += line.size();
  shared.lines.emplace_back(level, std::move(line));
  const std::uint64_t number = ++shared.pushed;
  shared.changed.notify_all();
  if (shared.stalled && !is_last) return;
  const Duration patience = is_last ? shared.limits.stop_timeout : shared.limits.patience;
  if (!shared.changed.wait_for(lock, patience, [&] { return shared.written >= number; })) {
    shared.stalled = true;
  }
}

void LogQueue::Shared::drain() {
  const SystemClock clock;
  std::unique_lock lock(mutex);
  while (true) {
    changed.wait(lock, [this] { return stopping || !lines.empty(); });
    if (lines.empty()) break;
    const auto [level, line] = std::move(lines.front());
    lines.pop_front();
    bytes -= line.size();
    const std::uint64_t lost = lines.empty() ? std::exchange(dropped, 0) : 0;
    lock.unlock();
    const MonoTime began = clock.now();
    output.write(level, line);
    if (lost > 0) output.record_loss(lost);
    const bool quick = clock.now() - began < limits.patience / 10;
    lock.lock();
    ++written;
    if (quick && lines.empty()) stalled = false;
    changed.notify_all();
  }
  stopped = true;
  changed.notify_all();
}

}  // namespace truss
