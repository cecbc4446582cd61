#include <array>
#include <system_error>
#include <thread>

#include "io/io_thread_impl.h"

/// The threads that wait for an IoThread's sockets. See docs/decisions/0030-run-to-completion.md.
namespace truss::net {
namespace {

/// One poller can sync the WAL and one can apply entries while the third serves the sockets.
constexpr std::size_t kMostPollers = 3;
/// A turn handles no more events than this before it writes, so that no output waits for long.
constexpr std::size_t kEventsPerTurn = 32;
/// A saturated loop looks for more input until a turn has this many events.
constexpr std::size_t kSmallestBatch = 4;
/// A loop is saturated if its turns take more than a fifth of a period. Its spare pollers then
/// rest, and other threads do the blocking work in parallel.
constexpr Duration kLoadPeriod = std::chrono::milliseconds(20);
constexpr Duration kSaturatedTime = kLoadPeriod / 5;
constexpr Duration kSpareRest = std::chrono::milliseconds(100);

}  // namespace

/// All threads of a loop have its name. The caller holds the lock, or is the constructor.
void IoThread::Impl::add_poller() {
  pollers_.emplace_back(name_, [this] { poll(); });
}

void IoThread::Impl::join_pollers() {
  for (Thread& poller : pollers_) poller.join();
}

void IoThread::Impl::poll() {
  std::optional<TurnEnd> seat;
  TurnEnd* const turn_end = turns_ != nullptr ? &seat.emplace(*turns_) : nullptr;
  std::array<SocketSet::Event, kEventsPerTurn> buffer{};
  ++available_pollers_;
  while (!stopped_) {
    const auto events = sockets_.wait(buffer);
    if (!take_turn_for(events)) continue;
    const bool saturated = turn_start_ < saturated_until_.load();
    if (turn_end != nullptr) turn_end->open(!saturated && can_spare_poller());
    sockets_.deliver(events);
    if (saturated) add_late_events(buffer, events.size());
    end_turn(turn_end);
    if (turn_end != nullptr) run_blocking_work(*turn_end);
  }
  sockets_.interrupt();  // The next poller ends too.
}

/// Returns false if the loop has stopped, or if another poller has the turn and got the events.
bool IoThread::Impl::take_turn_for(std::span<const SocketSet::Event> events) {
  Lock lock(mutex_);
  if (!poller_has_turn_) {
    turn_.take(lock);
    poller_has_turn_ = !stopped_;
    turn_start_ = clock_.now();
    if (stopped_) turn_.end();
    return poller_has_turn_;
  }
  handed_over_.insert(handed_over_.end(), events.begin(), events.end());
  lock.unlock();
  rest_while_saturated();
  return false;
}

/// A spare poller would be woken for events that it can only hand over. It therefore stays away for
/// the whole period of saturation, which also keeps the loop on one thread.
void IoThread::Impl::rest_while_saturated() {
  const auto saturated = [this] { return !stopped_ && clock_.now() < saturated_until_.load(); };
  if (!saturated() || !leave_post()) return;
  while (saturated()) std::this_thread::sleep_for(saturated_until_.load() - clock_.now());
  ++available_pollers_;
}

/// Ends a poller's turn. The caller holds the lock.
void IoThread::Impl::note_load() {
  const MonoTime now = clock_.now();
  if (turn_start_ - period_start_ > kLoadPeriod) {
    period_start_ = turn_start_;
    busy_time_ = {};
  }
  // One long turn is no saturation. The thread may only have waited for a CPU.
  busy_time_ += std::min(now - turn_start_, kSaturatedTime / 4);
  if (busy_time_ > kSaturatedTime) saturated_until_ = now + kSpareRest;
}

bool IoThread::Impl::can_spare_poller() const { return available_pollers_ > 1 || may_add_poller_; }

/// A few writers then share one batch, and their watchers get one response. Larger batches would
/// make the stages wait for each other.
void IoThread::Impl::add_late_events(std::span<SocketSet::Event> buffer, std::size_t handled) {
  while (handled < kSmallestBatch) {
    const auto late = sockets_.check(buffer.first(buffer.size() - handled));
    if (late.empty()) return;
    sockets_.deliver(late);
    handled += late.size();
  }
}

/// Returns true if another poller remains for the sockets. The caller then no longer counts.
bool IoThread::Impl::leave_post() {
  int available = available_pollers_;
  while (available > 1) {
    if (available_pollers_.compare_exchange_weak(available, available - 1)) return true;
  }
  return false;
}

/// Spare pollers start when they are first needed. The loop also works without them.
void IoThread::Impl::add_spare_poller() {
  const Lock lock(mutex_);
  if (stopped_ || !may_add_poller_) return;
  try {
    add_poller();
    may_add_poller_ = pollers_.size() < kMostPollers;
  } catch (const std::system_error&) {
    may_add_poller_ = false;
  }
}

/// Runs the work that this turn has caused and that may wait for a disk, and the work that follows
/// from it. The thread no longer has the loop's turn, so a hung disk does not stop the loop.
void IoThread::Impl::run_blocking_work(TurnEnd& turn_end) {
  const bool wanted = turn_end.has_blocking_work();
  const bool away = wanted && leave_post();
  if (away) turn_end.run_blocking_work();
  turn_end.close();
  if (away) ++available_pollers_;
  if (wanted && !away && may_add_poller_) add_spare_poller();
}

}  // namespace truss::net
