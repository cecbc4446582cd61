#include "truss/net/io_thread.h"

#include "io/io_thread_impl.h"
#include "truss/common/check.h"

namespace truss::net {

namespace {

/// More work than this is for the own thread: a guest has its own to go on with.
constexpr std::size_t kGuestWork = 8;
/// What comes after this many rounds of a guest likewise.
constexpr int kGuestRounds = 4;
/// What is queued still after this many rounds comes after the timers and sockets that are due.
constexpr int kRoundsPerTurn = 16;

}  // namespace

IoThread::Impl::Impl(const std::string& name, Clock& clock, Turns* turns)
    : name_(name),
      clock_(clock),
      turns_(turns),
      context_(1),
      work_(context_.get_executor()),
      timer_(context_) {
  thread_ = Thread(name, [this] { run(); });
  const Lock lock(mutex_);
  add_poller();
}

void IoThread::Impl::run() {
  std::optional<TurnEnd> turn_end;
  if (turns_ != nullptr) turn_end_ = &turn_end.emplace(*turns_);
  context_.run();
}

/// Something short is queued: who has the turn sees it, or a guest will, or the own thread.
void IoThread::Impl::announce(Lock lock) {
  if (!turn_.free()) return;
  const bool lent = turns_ != nullptr && commands_.size() + tasks_.size() <= kGuestWork;
  const bool called = !lent && turn_.call();
  lock.unlock();
  if (called) wake();
  if (lent && !turns_->promise(shared_from_this())) rouse();
}

void IoThread::Impl::rouse() {
  Lock lock(mutex_);
  const bool called = !stopped_ && has_queued() && turn_.call();
  lock.unlock();
  if (called) wake();
}

void IoThread::Impl::push(Command command) {
  Lock lock(mutex_);
  if (stopped_) return;
  commands_.push_back(std::move(command));
  announce(std::move(lock));
}

void IoThread::Impl::dispatch(Task task) {
  Lock lock(mutex_);
  if (stopped_) return;
  tasks_.push_back(std::move(task));
  announce(std::move(lock));
}

void IoThread::Impl::post(Task task) {
  Lock lock(mutex_);
  if (stopped_) return;
  tasks_.push_back(std::move(task));
  const bool called = turn_.call();
  lock.unlock();
  if (called) wake();
}

void IoThread::Impl::visit() {
  {
    const Lock lock(mutex_);
    if (stopped_ || !has_queued() || !turn_.borrow()) return;
  }
  for (int i = 0; i < kGuestRounds && run_queued(); ++i) flush_dirty();
  arm_timer();
  Lock lock(mutex_);
  const bool called = turn_.give_back(has_queued());
  lock.unlock();
  if (called) wake();
}

TimerId IoThread::Impl::post_at(MonoTime when, Task task) {
  Lock lock(mutex_);
  if (stopped_) return TimerId::kNone;
  const std::uint64_t id = ++last_timer_;
  timers_.emplace(std::pair(when, id), std::move(task));
  timer_times_.emplace(id, when);
  const bool first = timers_.begin()->first.second == id;
  const bool called = first && !is_current() && turn_.call_anyway();
  lock.unlock();
  if (called) wake();
  return TimerId{id};
}

void IoThread::Impl::cancel(TimerId id) {
  Task doomed;  // its destructor runs outside the lock
  const std::lock_guard lock(mutex_);
  const auto found = timer_times_.find(static_cast<std::uint64_t>(id));
  if (found == timer_times_.end()) return;
  const auto timer = timers_.find(std::pair(found->second, found->first));
  doomed = std::move(timer->second);
  timers_.erase(timer);
  timer_times_.erase(found);
}

void IoThread::Impl::begin_turn() {
  Lock lock(mutex_);
  turn_.take(lock);
  if (turn_end_ != nullptr) turn_end_->open();
}

/// Timers run once, and rounds are counted: neither a timer that is behind its times and sets
/// itself again nor a queue that never empties keeps the others from their turn.
void IoThread::Impl::end_turn(TurnEnd* turn_end) {
  int visits_left = TurnEnd::kMaxVisits;
  int rounds_left = kRoundsPerTurn;
  run_queued();
  run_timers();
  flush_dirty();
  do {
    const auto visit_others = [&] { return turn_end != nullptr && turn_end->run(visits_left); };
    while (rounds_left-- > 0 && (run_queued() || visit_others() || !dirty_.empty())) flush_dirty();
    arm_timer();
  } while (!leave_turn(rounds_left > 0));
}

/// False if something was queued or handed over meanwhile, or an earlier timer was set.
/// Without `patience` what is queued gets the next turn.
bool IoThread::Impl::leave_turn(bool patience) {
  Lock lock(mutex_);
  if (!handed_over_.empty()) {
    running_events_.swap(handed_over_);
    lock.unlock();
    sockets_.deliver(running_events_);
    running_events_.clear();
    return false;
  }
  const bool more = has_queued() || !dirty_.empty();
  if (more && patience) return false;
  if (!timers_.empty() && (!armed_for_ || timers_.begin()->first.first < *armed_for_)) return false;
  if (std::exchange(poller_has_turn_, false)) note_load();
  turn_.end();
  const bool called = more && turn_.call();
  lock.unlock();
  if (called) wake();
  return true;
}

void IoThread::Impl::flush_dirty() {
  while (!dirty_.empty()) {
    flushing_.swap(dirty_);
    for (const auto& target : flushing_) target->flush();
    flushing_.clear();
  }
}

bool IoThread::Impl::run_queued() {
  {
    const std::lock_guard lock(mutex_);
    running_commands_.swap(commands_);
    running_tasks_.swap(tasks_);
  }
  if (running_commands_.empty() && running_tasks_.empty()) return false;
  for (Command& command : running_commands_) command.target->run(command);
  for (Task& task : running_tasks_) std::move(task)();
  running_commands_.clear();
  running_tasks_.clear();
  return true;
}

void IoThread::Impl::run_timers() {
  const MonoTime now = clock_.now();
  std::vector<Task> due;
  {
    const std::lock_guard lock(mutex_);
    while (!timers_.empty() && timers_.begin()->first.first <= now) {
      due.push_back(std::move(timers_.begin()->second));
      timer_times_.erase(timers_.begin()->first.second);
      timers_.erase(timers_.begin());
    }
  }
  for (Task& task : due) std::move(task)();
}

void IoThread::Impl::arm_timer() {
  std::optional<MonoTime> next;
  {
    const std::lock_guard lock(mutex_);
    if (!timers_.empty()) next = timers_.begin()->first.first;
  }
  if (!next || (armed_for_ && *armed_for_ <= *next)) return;
  armed_for_ = next;
  const Duration wait = std::max(*next - clock_.now(), Duration::zero());
  timer_.expires_after(std::chrono::duration_cast<asio::steady_timer::duration>(wait));
  timer_.async_wait([this](const std::error_code& error) {
    if (error) return;  // re-armed for an earlier time
    turn([this] { armed_for_.reset(); });
  });
}

void IoThread::Impl::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
  }
  TRUSS_CHECK(!is_current(), "a net thread can't wait for itself");
  post([this] { context_.stop(); });
  thread_.join();
  resolver_.stop();
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers;
  std::vector<Command> commands;
  std::vector<Task> tasks;
  Lock lock(mutex_);
  turn_.await_guest(lock);
  stopped_ = true;
  timers.swap(timers_);
  timer_times_.clear();
  commands.swap(commands_);
  tasks.swap(tasks_);
  lock.unlock();  // before what is dropped: its end may come back here
  sockets_.interrupt();
  sockets_.clear();
}

IoThread::IoThread(const std::string& name, Clock& clock, Turns* turns)
    : impl_(std::make_shared<Impl>(name, clock, turns)) {}

IoThread::~IoThread() {
  stop();
  impl_->join_pollers();
}

void IoThread::post(Task task) { impl_->post(std::move(task)); }
void IoThread::dispatch(Task task) { impl_->dispatch(std::move(task)); }
TimerId IoThread::post_at(MonoTime when, Task task) {
  return impl_->post_at(when, std::move(task));
}
void IoThread::cancel(TimerId id) { impl_->cancel(id); }
bool IoThread::is_current() const { return impl_->is_current(); }
void IoThread::stop() { impl_->stop(); }

}  // namespace truss::net
