#include <map>
#include <optional>
#include <utility>

#include "runtime_threads.h"
#include "truss/common/check.h"

/// The executors of ThreadRuntime: serial queues that share its thread pool. post() always asks the
/// pool for a worker. dispatch() lets the calling thread run the task itself once its current work
/// is done, which saves a wake-up. That is inline execution; see inline_scope.h.
namespace truss {
namespace {

/// A thread runs at most this many batches of one queue in a row. A queue that never empties can
/// therefore keep neither an event loop from its sockets nor a worker from the other queues.
constexpr int kBatchesInARow = 4;

/// The tasks and timers of one executor. At most one thread, the runner, runs them at a time.
///
/// Invariant: queued work always has a thread that will look at it. That thread is the runner, a
/// worker that has been requested, or a thread on whose InlineScope the queue is pending.
///
/// A worker enters through run(), and a dispatching thread through run_inline(). `needs_worker_`
/// stops inline runs until a worker has come. `requested_for_` avoids asking the pool twice.
class SerialQueue final : public ThreadPool::Job,
                          public InlineTarget,
                          public std::enable_shared_from_this<SerialQueue> {
 public:
  /// `lent` says whether the tasks never block (kYes) or may block (kNo). It is empty for a
  /// background queue, which takes no part in inline execution.
  SerialQueue(Turns& threads, Clock& clock, std::optional<Lent> lent)
      : threads_(threads), clock_(clock), lent_(lent) {}

  void post(Task task) {
    Lock lock(mutex_);
    if (stopping_) return;
    tasks_.push_back(std::move(task));
    needs_worker_ = true;
    request_worker(std::move(lock));
  }

  void dispatch(Task task) {
    if (!lent_) return post(std::move(task));
    Lock lock(mutex_);
    if (stopping_) return;
    tasks_.push_back(std::move(task));
    if (is_running() || needs_worker_) return;
    const auto self = shared_from_this();
    lock.unlock();
    InlineScope::defer_or_wake(threads_, self);
  }

  TimerId post_at(MonoTime when, Task task) {
    Lock lock(mutex_);
    const auto id = static_cast<TimerId>(++last_timer_);
    if (stopping_) return id;
    timers_.emplace(std::pair(when, id), std::move(task));
    timer_times_.emplace(id, when);
    request_worker(std::move(lock));
    return id;
  }

  void cancel(TimerId id) {
    Timers::node_type canceled;  // The task's destructor must run without the lock.
    const Lock lock(mutex_);
    const auto time = timer_times_.extract(id);
    if (time) canceled = timers_.extract(std::pair(time.mapped(), id));
  }

  bool is_current() const {
    return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }

  /// Also destroys the timers. A timer may hold a callback that runs on destruction, and the caller
  /// may free what that callback uses as soon as this returns.
  void stop() {
    TRUSS_CHECK(!is_current(), "an executor cannot wait for itself");
    Timers dropped;  // Their destructors must run without the lock.
    Lock lock(mutex_);
    stopping_ = true;
    request_worker(std::move(lock));
    lock = Lock(mutex_);
    drained_.wait(lock, [this] { return !is_running() && tasks_.empty(); });
    dropped.swap(timers_);
  }

  /// Runs on a worker. Returns the time at which the queue needs a worker again.
  MonoTime run(InlineScope& scope) override {
    Lock lock(mutex_);
    requested_for_ = ThreadPool::kNever;
    if (is_running()) {
      needs_worker_ = true;  // The runner may be an inline one, which runs no timers.
      return ThreadPool::kNever;
    }
    runner_ = std::this_thread::get_id();
    for (int i = 0; i < kBatchesInARow; ++i) {
      needs_worker_ = false;
      queue_due_timers();
      if (tasks_.empty()) break;
      run_batch(lock, lent_ ? &scope : nullptr);
    }
    release();
    return requested_for_ = next_run();
  }

  /// The caller runs its pending targets only after this returns. A queue that may block therefore
  /// runs a single task, because a second task could delay what the first one has dispatched.
  void run_inline() override {
    Lock lock(mutex_);
    if (is_running()) return;
    runner_ = std::this_thread::get_id();
    const int single = tasks_.size() == 1 ? 1 : 0;
    const int batches = may_block() ? single : kBatchesInARow;
    for (int i = 0; i < batches && !tasks_.empty() && !needs_worker_; ++i) run_batch(lock, nullptr);
    release();
    request_worker(std::move(lock));
  }

  void wake() override { request_worker(Lock(mutex_)); }
  bool may_block() const override { return lent_ != Lent::kYes; }

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Timers = std::map<std::pair<MonoTime, TimerId>, Task>;

  bool is_running() const { return runner_.load(std::memory_order_relaxed) != std::thread::id(); }

  void release() {
    runner_ = std::thread::id();
    if (stopping_) drained_.notify_all();
  }

  /// Returns the time at which a worker must run the queue, and updates `needs_worker_`.
  MonoTime next_run() {
    needs_worker_ = !tasks_.empty() || (needs_worker_ && !stopping_);
    if (needs_worker_) return ThreadPool::kNow;
    return timers_.empty() || stopping_ ? ThreadPool::kNever : timers_.begin()->first.first;
  }

  /// Does nothing while the queue has a runner, because the runner does this when it finishes.
  void request_worker(Lock lock) {
    if (is_running()) return;
    const MonoTime when = next_run();
    if (when >= requested_for_) return;
    requested_for_ = when;
    // The executor may be destroyed as soon as the lock is released.
    ThreadPool& pool = threads_.pool();
    auto self = weak_from_this();
    lock.unlock();
    pool.schedule(std::move(self), when);
  }

  void queue_due_timers() {
    if (timers_.empty() || stopping_) return;
    const MonoTime now = clock_.now();
    while (!timers_.empty() && timers_.begin()->first.first <= now) {
      auto timer = timers_.extract(timers_.begin());
      timer_times_.erase(timer.key().second);
      tasks_.push_back(std::move(timer.mapped()));
    }
  }

  /// Runs the queued tasks without the lock. With a `scope`, the executors to which a task has
  /// dispatched work are run or woken before the next task starts, because that task may block.
  void run_batch(Lock& lock, InlineScope* scope) {
    batch_.swap(tasks_);
    lock.unlock();
    if (scope != nullptr) scope->open();
    for (Task& task : batch_) {
      std::exchange(task, nullptr)();
      int runs_left = InlineScope::kMaxRuns;
      if (scope != nullptr) scope->run_pending(runs_left);
    }
    if (scope != nullptr) scope->close();
    batch_.clear();
    lock.lock();
  }

  Turns& threads_;
  Clock& clock_;
  const std::optional<Lent> lent_;
  std::vector<Task> batch_;  ///< accessed only by the runner

  std::mutex mutex_;                       ///< guards the members below
  std::atomic<std::thread::id> runner_{};  ///< is_current() reads it without the lock
  std::vector<Task> tasks_;
  Timers timers_;
  std::map<TimerId, MonoTime> timer_times_;
  std::uint64_t last_timer_ = 0;
  MonoTime requested_for_ = ThreadPool::kNever;  ///< the pool calls run() at this time or earlier
  bool needs_worker_ = false;                    ///< the queued work must not run inline
  bool stopping_ = false;
  std::condition_variable drained_;
};

/// Owns a SerialQueue, which a worker or an InlineScope may keep alive for longer.
class PoolExecutor final : public Executor {
 public:
  PoolExecutor(Turns& threads, Clock& clock, std::optional<Lent> lent)
      : queue_(std::make_shared<SerialQueue>(threads, clock, lent)) {
    threads.pool().start();
  }
  ~PoolExecutor() override {
    if (is_fork_of(owner_)) {
      abandon(queue_);
      return;
    }
    queue_->stop();
  }

  void post(Task task) override { queue_->post(std::move(task)); }
  void dispatch(Task task) override { queue_->dispatch(std::move(task)); }
  TimerId post_at(MonoTime when, Task task) override {
    return queue_->post_at(when, std::move(task));
  }
  void cancel(TimerId id) override { queue_->cancel(id); }
  bool is_current() const override { return queue_->is_current(); }
  void stop() override {
    if (!is_fork_of(owner_)) queue_->stop();
  }

 private:
  const std::shared_ptr<SerialQueue> queue_;
  const pid_t owner_ = ::getpid();
};

}  // namespace

ThreadRuntime::ThreadRuntime() : turns_(std::make_unique<Turns>(clock_)) {}

ThreadRuntime::~ThreadRuntime() {
  if (turns_->pool().is_inherited()) abandon(std::move(turns_));
}

std::unique_ptr<Executor> ThreadRuntime::make_executor(const std::string&) {
  return std::make_unique<PoolExecutor>(*turns_, clock_, std::nullopt);
}

std::unique_ptr<Executor> ThreadRuntime::make_relay(const std::string&, Lent lent) {
  return std::make_unique<PoolExecutor>(*turns_, clock_, lent);
}

}  // namespace truss
