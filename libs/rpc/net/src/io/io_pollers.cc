#include <array>
#include <optional>
#include <system_error>

#include "io/io_thread_impl.h"

/// The threads that wait for an IoThread's sockets. See docs/internals/threads.md.
namespace truss::net {
namespace {

/// A turn handles no more events than this before it writes, so that no output waits for long.
constexpr std::size_t kEventsPerTurn = 32;
/// A saturated loop looks for more input until a turn has this many events.
constexpr std::size_t kSmallestBatch = 4;
/// A turn ends after this many rounds, so that a queue that never empties cannot starve the
/// sockets.
constexpr int kRoundsPerTurn = 16;

}  // namespace

void IoThread::Impl::join_pollers() {
  poller_.join();
  spare_poller_.join();
}

void IoThread::Impl::poll() {
  std::optional<InlineScope> own_scope;
  InlineScope* const scope = threads_ != nullptr ? &own_scope.emplace(*threads_) : nullptr;
  std::array<SocketSet::Event, kEventsPerTurn> buffer{};
  for (;;) {
    const Events events = sockets_.wait(buffer);
    Lock lock(mutex_);
    if (last_turn_) break;
    if (is_running()) {
      hand_over(std::move(lock), events);
      continue;
    }
    const MonoTime start = clock_.now();
    const bool saturated = start < load_.saturated_until();
    runner_ = std::this_thread::get_id();
    poller_woken_ = false;
    lock.unlock();
    // A saturated loop leaves blocking work to the pool, where it runs in parallel.
    if (scope != nullptr) scope->open(!saturated && (both_polling_ || !wanted_spare_));
    handle(events);
    if (saturated) add_late_events(buffer, events.size());
    finish_turn(scope, start);
    if (scope != nullptr) run_blocking_work(*scope);
  }
  sockets_.interrupt();  // The other poller ends too.
}

/// Leaves `events` to the runner. In a saturated loop, the second poller would mostly be woken for
/// events that it can only hand over, so it pauses until the saturation ends.
void IoThread::Impl::hand_over(Lock lock, Events events) {
  handed_over_.insert(handed_over_.end(), events.begin(), events.end());
  const auto saturated_for = [this] { return load_.saturated_until() - clock_.now(); };
  if (saturated_for() <= Duration::zero() || !both_polling_.exchange(false)) return;
  while (!last_turn_ && saturated_for() > Duration::zero()) {
    last_turn_ended_.wait_for(lock, saturated_for());
  }
  both_polling_ = true;
}

void IoThread::Impl::handle(Events events) {
  sockets_.deliver(events);
  if (!sockets_.has_alarm(events)) return;
  run_queued();  // A task that was posted before a timer was due runs first, and can cancel it.
  run_timers();
}

/// A few writers then share one batch, and their watchers get one response. Larger batches would
/// make the stages wait for each other.
void IoThread::Impl::add_late_events(std::span<SocketSet::Event> buffer, std::size_t handled) {
  while (handled < kSmallestBatch) {
    const Events late = sockets_.check(buffer.first(buffer.size() - handled));
    if (late.empty()) return;
    handle(late);
    handled += late.size();
  }
}

/// Runs the work that the events have caused, writes the output, and releases the loop.
void IoThread::Impl::finish_turn(InlineScope* scope, MonoTime start) {
  int runs_left = InlineScope::kMaxRuns;
  for (int round = 1;; ++round) {
    run_queued();
    flush_dirty();
    if (scope != nullptr && scope->run_pending(runs_left)) flush_dirty();
    const MonoTime now = clock_.now();
    Lock lock(mutex_);
    if (round == kRoundsPerTurn || !has_work()) {
      load_.note_turn(start, now);
      return release(std::move(lock));
    }
    running_events_.swap(handed_over_);
    lock.unlock();
    handle(running_events_);
    running_events_.clear();
  }
}

/// Runs the dispatched work that may wait for a disk. This thread has released the loop, and the
/// other poller serves the sockets meanwhile, so a hung disk does not stop the loop.
void IoThread::Impl::run_blocking_work(InlineScope& scope) {
  const bool wanted = scope.has_blocking_work();
  if (wanted && both_polling_.exchange(false)) {
    scope.run_blocking();
    both_polling_ = true;
  }
  scope.close();
  if (wanted && !wanted_spare_.exchange(true)) start_spare_poller();
}

void IoThread::Impl::start_spare_poller() {
  const Lock lock(mutex_);
  if (last_turn_) return;
  try {
    spare_poller_ = Thread(name_, [this] { poll(); });
    both_polling_ = true;
  } catch (const std::system_error&) {
    // The loop also works with one poller. The pool then runs all blocking work.
  }
}

}  // namespace truss::net
