#include "truss/net/io_thread.h"

#include <asio/post.hpp>
#include <system_error>

#include "io/io_thread_impl.h"
#include "truss/common/check.h"

/// The queues and timers of the event loop. It has three queues: tasks, commands (which request
/// handlers send to connections), and the handlers of completed Asio operations. At most one
/// thread, the runner, works on them at a time. That is either the loop's own thread, whose
/// iterations are called turns (io_turns.cc), or another thread in an inline run. post() wakes the
/// loop's thread. dispatch() and push() save that wake-up if the loop is idle: the calling thread's
/// InlineScope later calls run_inline(). `threads_` is null if that is disabled. One Asio timer
/// serves all of `timers_`.
namespace truss::net {

namespace {

/// A longer queue wakes the loop, because the dispatching thread has its own work to continue.
constexpr std::size_t kMaxInlineTasks = 8;
/// Work that remains after this many rounds of an inline run wakes the loop.
constexpr int kInlineRounds = 4;

}  // namespace

IoThread::Impl::Impl(const std::string& name, Clock& clock, Turns* threads)
    : name_(name), clock_(clock), threads_(threads), first_thread_(name, [this] { serve(); }) {}

void IoThread::Impl::push(Command command) {
  Lock lock(mutex_);
  if (stopped_) return;
  commands_.push_back(std::move(command));
  announce_dispatch(std::move(lock));
}

void IoThread::Impl::dispatch(Task task) {
  Lock lock(mutex_);
  if (stopped_) return;
  tasks_.push_back(std::move(task));
  announce_dispatch(std::move(lock));
}

void IoThread::Impl::post(Task task) {
  Lock lock(mutex_);
  if (stopped_) return;
  tasks_.push_back(std::move(task));
  wake_thread(std::move(lock));
}

void IoThread::Impl::post_as_event(Task task) {
  asio::post(context_,
             [this, handler = std::move(task)]() mutable { add_handler(std::move(handler)); });
}

/// The thread that runs the io_context starts a turn next, so it needs no wake-up.
void IoThread::Impl::add_handler(Task handler) {
  Lock lock(mutex_);
  if (stopped_) return;
  handlers_.push_back(std::move(handler));
  if (!context_.get_executor().running_in_this_thread()) wake_thread(std::move(lock));
}

/// Arranges for newly dispatched work to run: inline if possible, and otherwise by a wake-up.
void IoThread::Impl::announce_dispatch(Lock lock) {
  if (is_running() || woken_) return;
  if (threads_ == nullptr || commands_.size() + tasks_.size() > kMaxInlineTasks) {
    return wake_thread(std::move(lock));
  }
  lock.unlock();
  InlineScope::defer_or_wake(*threads_, shared_from_this());
}

/// Wakes the loop's thread if work is queued. Does nothing while the loop has a runner, because the
/// runner calls this function when it finishes.
void IoThread::Impl::wake_thread(Lock lock) {
  if (is_running() || !has_work() || std::exchange(woken_, true)) return;
  lock.unlock();
  asio::post(context_, [] {});
}

/// Ends the calling thread's role as the runner.
void IoThread::Impl::release(Lock lock) {
  runner_ = std::thread::id();
  if (last_turn_) return last_turn_ended_.notify_all();
  wake_thread(std::move(lock));
}

/// An inline run only writes to sockets, which never blocks. It leaves input and timers to the
/// loop's thread. It also leaves a saturated loop to that thread, which writes larger batches.
void IoThread::Impl::run_inline() {
  const MonoTime start = clock_.now();
  Lock lock(mutex_);
  if (is_running() || woken_ || last_turn_ || !has_work()) return;
  if (start < load_.saturated_until()) return wake_thread(std::move(lock));
  runner_ = std::this_thread::get_id();
  lock.unlock();
  for (int i = 0; i < kInlineRounds && run_queued(); ++i) flush_dirty();
  const MonoTime end = clock_.now();
  lock.lock();
  load_.record_turn(start, end);
  release(std::move(lock));
}

TimerId IoThread::Impl::post_at(MonoTime when, Task task) {
  const MonoTime now = clock_.now();
  const Lock lock(mutex_);
  if (stopped_) return TimerId::kNone;
  const std::uint64_t id = ++last_timer_;
  timers_.emplace(std::pair(when, id), std::move(task));
  timer_times_.emplace(id, when);
  arm_wakeup_timer(now);
  return TimerId{id};
}

/// Ensures that `wakeup_timer_` expires no later than the first timer.
void IoThread::Impl::arm_wakeup_timer(MonoTime now) {
  if (timers_.empty() || timers_.begin()->first.first >= wakeup_at_) return;
  wakeup_at_ = timers_.begin()->first.first;
  wakeup_timer_.expires_after(std::max(wakeup_at_, now) - now);
  wakeup_timer_.async_wait([this](std::error_code canceled) {
    if (!canceled) run_timers();
  });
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

void IoThread::Impl::flush_dirty() {
  while (!dirty_.empty()) {
    flushing_.swap(dirty_);
    for (const auto& target : flushing_) target->flush();
    flushing_.clear();
  }
}

/// Runs the queued commands and tasks. Returns false if there were none.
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
  run_queued();  // A task that was posted before a timer was due runs first, and can cancel it.
  const MonoTime now = clock_.now();
  std::vector<Task> due;
  {
    const std::lock_guard lock(mutex_);
    while (!timers_.empty() && timers_.begin()->first.first <= now) {
      due.push_back(std::move(timers_.begin()->second));
      timer_times_.erase(timers_.begin()->first.second);
      timers_.erase(timers_.begin());
    }
    wakeup_at_ = MonoTime::max();
    arm_wakeup_timer(now);
  }
  for (Task& task : due) std::move(task)();
}

/// Lets the loop finish one last turn, and then drops all remaining work.
void IoThread::Impl::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
  }
  TRUSS_CHECK(!is_current(), "a net thread can't wait for itself");
  post([this] {
    const Lock task_lock(mutex_);
    last_turn_ = true;
  });
  Lock lock(mutex_);
  last_turn_ended_.wait(lock, [this] { return last_turn_ && !is_running(); });
  lock.unlock();
  resolver_.stop();
  absl::btree_map<std::pair<MonoTime, std::uint64_t>, Task> timers;
  std::vector<Command> commands;
  std::vector<Task> tasks;
  std::vector<Task> handlers;
  lock.lock();
  if (std::exchange(stopped_, true)) return;
  timers.swap(timers_);
  timer_times_.clear();
  commands.swap(commands_);
  tasks.swap(tasks_);
  handlers.swap(handlers_);
  lock.unlock();  // The destructors of the dropped tasks may call this object.
  context_.stop();
}

void LoopExecutor::execute(Task handler) const { loop_->add_handler(std::move(handler)); }

asio::io_context& LoopExecutor::query(asio::execution::context_t) const noexcept {
  return loop_->context_;
}

IoThread::IoThread(const std::string& name, Clock& clock, Turns* turns) {
  try {
    impl_ = std::make_shared<Impl>(name, clock, turns);
  } catch (const std::system_error& error) {
    TRUSS_CHECK(error.code().value() == EAGAIN, "cannot create an event loop; raise ulimit -n");
    throw;  // The process has reached its limit of threads.
  }
}

Result<std::unique_ptr<IoThread>> IoThread::start(const std::string& name, Clock& clock) {
  try {
    return std::unique_ptr<IoThread>(new IoThread(std::make_shared<Impl>(name, clock, nullptr)));
  } catch (const std::system_error& error) {
    const int number = error.code().value();
    return fail(
        Code::kResourceExhausted,
        "cannot start the " + name + " thread: " + error.code().message() +
            (number == EAGAIN ? "; raise the pids limit or ulimit -u" : "; raise ulimit -n"),
        number);
  }
}

IoThread::~IoThread() {
  stop();
  impl_->join_threads();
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
