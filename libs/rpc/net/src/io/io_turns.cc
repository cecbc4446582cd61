#include <optional>
#include <system_error>

#include "io/io_thread_impl.h"

/// How an IoThread's own thread runs Asio and the loop's turns. It waits for an event, collects the
/// other ready events, and runs one turn: their handlers, the queued tasks, and the writes. It may
/// then run another executor's blocking work, while a second thread stands by to take over the
/// sockets. See docs/internals/threads.md.
/// An InlineScope collects the other executors to which this thread has dispatched tasks, so that
/// the thread can run those tasks itself instead of waking the pool. The loop is "saturated" if its
/// turns have recently taken more than a fifth of the time.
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

void IoThread::Impl::join_threads() {
  first_thread_.join();
  second_thread_.join();
}

void IoThread::Impl::serve() {
  std::optional<InlineScope> own_scope;
  InlineScope* const scope = threads_ != nullptr ? &own_scope.emplace(*threads_) : nullptr;
  while (context_.run_one() > 0) {
    collect_events(kEventsPerTurn - 1);
    run_turn(scope);
    const bool still_active = scope == nullptr || run_blocking_work(*scope);
    if (!still_active && !standby_.await_takeover()) return;
  }
  standby_.dismiss();
}

/// Lets Asio queue the handlers of the events that are ready. Does not wait.
void IoThread::Impl::collect_events(std::size_t limit) {
  while (limit > 0 && context_.poll_one() > 0) --limit;
}

/// Does nothing during an inline run, which wakes this thread again if work remains.
void IoThread::Impl::run_turn(InlineScope* scope) {
  Lock lock(mutex_);
  woken_ = false;
  if (last_turn_ || is_running() || !has_work()) return;
  const MonoTime start = clock_.now();
  const bool saturated = start < load_.saturated_until();
  runner_ = std::this_thread::get_id();
  lock.unlock();
  // The argument says whether this thread accepts blocking work. A saturated loop leaves that work
  // to the pool, where it runs in parallel. Otherwise, the standby thread must be ready, or not
  // requested yet: the first blocking work is what starts it.
  if (scope != nullptr) scope->open(!saturated && (standby_.is_ready() || !wanted_standby_));
  const std::size_t handled = run_handlers();
  if (saturated) add_late_events(handled);
  finish_turn(scope, start);
}

std::size_t IoThread::Impl::run_handlers() {
  {
    const Lock lock(mutex_);
    running_handlers_.swap(handlers_);
  }
  for (Task& handler : running_handlers_) handler();
  const std::size_t count = running_handlers_.size();
  running_handlers_.clear();
  return count;
}

/// Adds the events that have arrived meanwhile to a small turn, without waiting. The puts of a few
/// clients then share one batch, and their watchers get one response. Larger batches would make the
/// stages of a write wait for each other.
void IoThread::Impl::add_late_events(std::size_t handled) {
  while (handled < kSmallestBatch) {
    collect_events(kEventsPerTurn - handled);
    const std::size_t late = run_handlers();
    if (late == 0) return;
    handled += late;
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
      load_.record_turn(start, now);
      return release(std::move(lock));
    }
  }
}

/// Runs the dispatched work that may wait for a disk, after this thread has released the loop.
/// Returns false if the work took so long that the standby thread now serves the loop.
bool IoThread::Impl::run_blocking_work(InlineScope& scope) {
  const bool wanted = scope.has_blocking_work();
  if (wanted && standby_.is_ready()) {
    standby_.leave();
    scope.run_blocking();
    scope.close();
    return standby_.come_back();
  }
  scope.close();
  if (wanted && !std::exchange(wanted_standby_, true)) start_standby();
  return true;
}

void IoThread::Impl::start_standby() {
  try {
    second_thread_ = Thread(name_, [this] {
      if (standby_.await_takeover()) serve();
    });
  } catch (const std::system_error&) {
    // The loop also works with one thread. The pool then runs all blocking work.
  }
}

}  // namespace truss::net
