#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "truss/common/executor.h"

namespace truss::api {

/// Runs reads in parallel, on as few executors as keep its queue moving. Waking a thread costs more
/// than a small read. One executor therefore runs the reads that arrive together as one task, and
/// their responses reach a connection in one write. Further executors join when a read stalls,
/// which usually means that it waits for the disk, or when reads queue up.
///
/// States of a worker:
/// - kIdle: it has no task of the pool.
/// - kWoken: its task has been dispatched, but has not started.
/// - kReading: it takes reads from the queue and runs them.
///
/// A worker is stalled if its wake-up or its current read has taken Options::patience or longer.
/// A read is presumed to wait for the disk only if it also takes that much longer than twice its
/// estimated cost.
///
/// Invariants:
/// - Reads leave the queue in arrival order, and may finish in any order.
/// - At most Options::threads reads run at a time.
/// - Until stop(), at least one worker is not idle while the queue holds a read.
///
/// The pool never rejects a read. ReadAdmission bounds the queue, by holding reads back.
///
/// Executor: any thread may call add(). Reads run on the pool's executors, without its lock.
class ReadPool {
 public:
  struct Options {
    std::size_t threads = 1;  ///< the most reads that run concurrently, including stalled ones
    std::size_t cpus = 1;     ///< the workers that work on a long queue if no read stalls
    /// A read that has run for this long is stalled, and the queue is long if a read has waited for
    /// this long. With zero, each read gets an idle worker immediately, and no read runs inline.
    /// Otherwise, the pool's executors take part in inline execution.
    Duration patience{0};
    /// Runs the checks for stalls. It is required unless `patience` is zero. Its tasks must never
    /// block, and it must stop before the pool is destroyed.
    Executor* timers = nullptr;
  };
  /// After a stall, this many reads are expected to stall too.
  static constexpr int kReadsAfterStall = 64;
  /// Timers cost CPU time, so a queue is checked only this often while no stall is expected. Each
  /// new read also checks it.
  static constexpr Duration kCalmCheckInterval = std::chrono::milliseconds(20);

  ReadPool(Runtime& runtime, const std::string& name, Options options);
  ~ReadPool() { stop(); }
  ReadPool(const ReadPool&) = delete;
  ReadPool& operator=(const ReadPool&) = delete;

  /// Queues a read that is estimated to take `cost` if its data is cached. After stop(), the read
  /// is dropped.
  void add(Task read, Duration cost = {});
  /// Returns the number of reads that have not started, without taking the lock.
  std::size_t queued() const { return queued_.load(std::memory_order_relaxed); }
  /// Returns the executor of the last worker, which the pool needs least often. It serves similar
  /// work that must run in order.
  Executor& serial_executor() const { return *workers_.back().executor; }

  /// Records the duration of a read that ran outside the pool.
  void record_duration(Duration took) {
    if (took >= options_.patience) expect_stalls();
  }
  bool expects_stalls() const { return stalls_expected_.load(std::memory_order_relaxed) > 0; }

  /// Waits until the queued reads have run, and stops the executors. Idempotent.
  void stop();

 private:
  struct Waiting {
    Task read;
    MonoTime since;
    Duration allowance;  ///< the running time that is no sign of a wait for the disk
  };
  struct Worker {
    enum class State { kIdle, kWoken, kReading };
    std::unique_ptr<Executor> executor;
    State state = State::kIdle;
    MonoTime since{};      ///< when it was woken, or began its present read
    Duration allowance{};  ///< of its present read
  };

  void expect_stalls() { stalls_expected_.store(kReadsAfterStall, std::memory_order_relaxed); }
  void dispatch(Worker& worker);
  void run(Worker& worker);
  void check();
  // These functions require `mutex_`.
  void activate(Worker& worker, MonoTime now);
  /// Wakes as many idle workers as the queue and the stalled workers call for.
  void attend_to_queue(MonoTime now);
  void schedule_check(MonoTime now);

  Clock& clock_;
  const Options options_;
  std::atomic<int> stalls_expected_{0};
  std::atomic<std::size_t> queued_{0};  ///< the size of `queue_`

  std::mutex mutex_;  // guards the fields below, except the workers' executors
  std::vector<Worker> workers_;
  std::size_t active_ = 0;  ///< the number of workers that are not idle
  std::deque<Waiting> queue_;
  MonoTime check_at_ = MonoTime::max();
  bool stopping_ = false;
};

}  // namespace truss::api
