#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "admission/read_pool.h"
#include "calls/method.h"
#include "truss/common/executor.h"
#include "truss/net/memory_account.h"
#include "truss/server/admission_queue.h"

namespace truss::api {

/// Decides where and when reads of the store run, so that one client's expensive reads do not delay
/// other clients. It does the same for other work that clients cause outside the raft log. A read's
/// cost is the time that it is estimated to take. See docs/decisions/0033-fair-admission.md.
///
/// A running read cannot be interrupted, so short, medium and long reads have a ReadPool each. An
/// AdmissionQueue in front of each pool releases only a little work at a time, in fair order.
///
/// States of a read:
/// 1. Waiting in the AdmissionQueue. Work that comes through post() skips this state, and so do the
///    requests of client 0, which stands for the member itself or for disabled fairness.
/// 2. Admitted: it is queued or running in its pool, and holds a part of the queue's budget.
/// 3. Unsent: its large response counts against its connection until the call ends or reads again.
///
/// Invariants:
/// - run() never calls a read directly. The read, or its failure, always runs in a pool.
/// - The medium and the long pool each admit at most `cpus` reads at a time.
/// - At most one scan of the whole database is admitted at a time.
/// - A connection's reads wait while it has too many unsent responses; see kMaxUnsentBytes.
///
/// Executor: none; any thread may call this class. Paused connections are checked on
/// Executors::timers.
class ReadAdmission {
 public:
  /// A read of at most this cost needs no admission, because receiving its request costs as much.
  static constexpr Duration kSmallRead = std::chrono::microseconds(50);
  /// Small reads need admission too while their pool has this many reads queued.
  static constexpr std::size_t kMaxQueuedSmallReads = 4096;
  /// Responses of at most this size are not tracked.
  static constexpr std::size_t kSmallResponseBytes = 64 << 10;
  /// Bounds the memory for a connection whose client does not receive its responses. A read waits
  /// while the connection's unsent responses hold this many bytes. Each response counts at most as
  /// much as the largest one of that read's cost class, so large responses do not hold back smaller
  /// reads.
  static constexpr std::size_t kMaxUnsentBytes = 1 << 30;

  struct Executors {
    ReadPool& short_reads;   ///< for costs below 2 ms
    ReadPool& medium_reads;  ///< for costs below 16 ms
    ReadPool& long_reads;
    Executor& timers;
  };
  /// Whether a read may run on any executor of its pool, or must run on the one that executor_of()
  /// returns for its cost.
  enum class Placement : std::uint8_t { kAnyThread, kSerialExecutor };
  /// Performs a read, or fails it with the given error.
  using Read = absl::AnyInvocable<void(Result<>)>;

  /// The reads of each pool may use `cpus` CPUs. `memory` must outlive this object, and the
  /// executors must stop before this object is destroyed.
  ReadAdmission(Clock& clock, Executors executors, std::size_t cpus, net::MemoryAccount& memory);

  /// Returns a fixed executor of the pool for `cost`, for work that must run in order.
  Executor& executor_of(Duration cost) const { return pool_of(cost).serial_executor(); }
  /// Records how long a read of at most kSmallRead took, wherever it ran.
  void record_small_read(Duration took) { executors_.short_reads.record_duration(took); }
  /// Whether small reads have recently waited for the disk. While that holds, they must not run on
  /// an event loop.
  bool expects_stalls() const { return executors_.short_reads.expects_stalls(); }
  /// Whether a read of `cost` may use post() instead of run(). It may not overtake the small reads
  /// that are waiting for admission.
  bool may_skip_admission(Duration cost) const {
    return cost <= kSmallRead && executors_.short_reads.queued() < kMaxQueuedSmallReads &&
           waiting_small_reads_.load(std::memory_order_relaxed) == 0;
  }
  /// Runs `task` in the pool for `cost`, without admission.
  void post(Duration cost, Task task) { pool_of(cost).add(std::move(task), cost); }
  /// Calls `read` in the pool for `cost` once it is admitted. `bytes` is the size of the request,
  /// which stays in memory while the read waits.
  void run(const server::Requester& requester, Duration cost, std::size_t bytes, Read read,
           Placement placement = Placement::kAnyThread);
  /// Calls `start(done)` once a scan of the whole database is admitted, or fails `done`. The next
  /// scan is admitted when `done` is called or destroyed. The server's background work, which
  /// shares the executors of these scans, therefore waits for at most one of them.
  void run_scan(const server::Requester& requester, Done done,
                absl::AnyInvocable<void(Done)> start);
  /// Counts a response of `bytes` as unsent until its call is destroyed or reads again. It replaces
  /// any earlier response of the same call.
  void note_response(const server::Requester& requester, std::size_t bytes);

  /// Fails the waiting reads and all later ones. Call it before the executors stop.
  void stop();
  server::AdmissionStats stats() const;

 private:
  using Connection = std::pair<std::uint64_t, std::uint64_t>;  ///< the client and its connection
  /// The unsent responses of one connection: each call's lifetime and response size, and the cost
  /// classes whose reads are paused.
  struct Unsent {
    std::vector<std::pair<std::weak_ptr<const void>, std::size_t>> responses;
    std::array<bool, server::kCostClasses> paused{};
  };

  ReadPool& pool_of(Duration cost) const;
  void place(Duration cost, Placement placement, Task task);
  server::AdmissionQueue& queue_of(int cost_class);
  void update_budget(int cost_class);
  // These functions require `mutex_`.
  void forget_response(const server::Requester& requester);
  void update_pause(const Connection& connection, Unsent& unsent);
  void sweep();

  Clock& clock_;
  const Executors executors_;
  net::MemoryAccount& memory_;
  std::array<server::AdmissionQueue, 3> queues_;
  /// The server may destroy the callback of a scan, which holds a ticket, after this object.
  const std::shared_ptr<server::AdmissionQueue> scans_;
  std::atomic<std::size_t> waiting_small_reads_{0};

  std::mutex mutex_;  // guards the fields below
  std::map<Connection, Unsent> unsent_;
  std::size_t sweep_at_ = 64;  ///< sweep() runs when `unsent_` reaches this size
  bool sweep_scheduled_ = false;
};

}  // namespace truss::api
