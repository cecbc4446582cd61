#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <vector>

#include "node/calls.h"
#include "truss/common/executor.h"

namespace truss::replica {

/// Returns the memory that an entry is counted with.
inline std::uint64_t weight_of(const raft::Entry& entry) { return entry.data.size() + 128; }

/// Carries committed commands and confirmed reads from raft to the state machine, in order, and
/// acknowledges what has been applied. Work that waits is merged into batches. Thread: any.
class ApplyQueue {
 public:
  struct Dependencies {
    Executor& executor;
    Clock& clock;
    StateMachine& state;
    Calls& proposals;
    Calls& reads;
    std::uint64_t run;        ///< the CallId::run of this node's proposals
    std::uint64_t max_bytes;  ///< is_full() holds from this amount on
    std::function<void()> on_space;
    std::function<void(Error)> on_failure;
  };
  /// Work that no caller waits for may be delayed briefly, so that it shares a batch.
  enum class Urgency : bool { kMayWait, kNow };
  using StateTask = std::move_only_function<Result<>(StateMachine&)>;

  explicit ApplyQueue(Dependencies dependencies) : with_(std::move(dependencies)) {}

  /// `commands` and the entries without a command complete the log up to `through`.
  void add(std::vector<raft::Entry> commands, std::vector<Calls::Number> reads, raft::Index through,
           Urgency urgency = Urgency::kNow);
  /// Runs `task` after the work before it. An error is reported like one of apply().
  void add_task(StateTask task, raft::Index through = {});
  /// Discards the waiting work, and accepts no more.
  void close();

  /// While this holds, the node accepts no new entries or reads.
  bool is_full() const { return bytes_ >= with_.max_bytes; }
  raft::Index applied() const { return raft::Index(applied_); }

 private:
  /// Has either a task, or commands and the reads that follow them.
  struct Batch {
    std::vector<raft::Entry> commands{};
    std::vector<Calls::Number> reads{};
    StateTask task{};
    raft::Index through{};
    std::uint64_t bytes = 0;
  };

  // These methods require `mutex_`.
  Batch& open_batch();
  void schedule();
  void schedule_later();

  std::optional<Batch> take();
  void drain();
  Result<> run(Batch& batch);

  Dependencies with_;
  std::atomic<std::uint64_t> bytes_{0};
  std::atomic<std::uint64_t> applied_{0};
  std::mutex mutex_;  ///< guards the members below
  std::deque<Batch> batches_;
  bool due_ = false;  ///< the waiting work must not be delayed
  bool scheduled_ = false;
  bool timer_set_ = false;
  bool closed_ = false;
};

}  // namespace truss::replica
