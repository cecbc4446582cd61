#pragma once

#include <functional>
#include <mutex>
#include <vector>

#include "consensus/context/batch_window.h"
#include "consensus/context/local_proposal.h"
#include "truss/common/executor.h"
#include "truss/server/callbacks.h"

namespace truss::server {

/// Collects the input of the raft loop, and schedules the iteration that takes all of it at once.
///
/// States: the mailbox is open until close(). After that, it drops all input, and reads fail.
///
/// Invariants:
/// - At most one iteration is scheduled at a time.
/// - Proposals may wait for the previous batch to commit, so that they share messages and syncs.
///   BatchWindow limits that wait.
/// - The mailbox rejects local proposals beyond kMaxQueuedBytes. It drops and counts messages
///   beyond kMaxQueuedMessages or kMaxQueuedBytes, which raft treats as a loss in the network.
///
/// Executor: any thread that holds no lock may add input. The other functions belong to the loop.
class RaftMailbox {
 public:
  static constexpr std::size_t kMaxQueuedBytes = 256U << 20;
  static constexpr std::size_t kMaxQueuedMessages = 16384;  ///< etcd allows 4096 for each peer

  struct Messages {
    std::vector<raft::Message> messages;
    std::size_t bytes = 0;  ///< the total size of their entries
  };
  /// The proposals of the next batch.
  struct Batch {
    std::vector<LocalProposal> own;
    std::size_t own_bytes = 0;
    Messages forwarded;

    bool empty() const { return own.empty() && forwarded.messages.empty(); }
  };
  struct Input {
    std::vector<Task> tasks;
    Messages received;
    std::vector<DoneCallback> reads;
    std::vector<DoneCallback> confirmations;
    std::uint64_t messages_lost = 0;  ///< dropped because their queue was full
  };

  /// `iterate` runs on `executor`, and must call take() and then take_batch().
  RaftMailbox(raft::NodeId self, const Clock& clock, Executor& executor,
              std::function<void()> iterate)
      : self_(self), clock_(clock), executor_(executor), iterate_(std::move(iterate)) {}

  /// Queues a proposal. Returns false, and queues nothing, if the mailbox is full.
  bool propose(LocalProposal proposal);
  /// Calls `done` when this member has applied every entry that was committed before the call. A
  /// linearizable read may then proceed. Errors: timeout, stopped.
  void read(DoneCallback done);
  /// Like read(), but does not wait for the apply loop.
  void confirm_leader(DoneCallback done);
  /// Queues messages from peers. Drops snapshots, because their database is not on disk.
  void receive(raft::Message message);
  void receive_all(std::vector<raft::Message> messages);
  /// Queues a snapshot from the leader whose database is on disk; see Snapshots::receive().
  void receive_snapshot(raft::Message message);
  /// Runs `task` at the start of the next iteration. Tasks run in the order of their arrival.
  void run(Task task);
  /// Like run(), but starts no iteration. `task` runs before any later input, and at the latest in
  /// the next tick.
  void defer(Task task);
  /// Like run(), for a result that clients wait for: the calling thread may run the iteration
  /// inline. `synced_appends` is the number of appends that the WAL returns with `task`.
  void complete(Task task, int synced_appends = 0);

  /// Returns the queued input, apart from the proposals.
  Input take();
  /// Returns the proposals, unless they must wait. `uncommitted` is as for record_uncommitted().
  Batch take_batch(bool uncommitted);
  /// Like take(), but also closes the mailbox.
  Input close();
  bool is_closed() const;
  /// Whether tasks or proposals wait for which no iteration is scheduled.
  bool has_unscheduled_input() const;
  /// See BatchWindow::record_append().
  void record_append(bool replicates);
  /// Records whether the log has uncommitted entries. Schedules the next batch if it may start.
  void record_uncommitted(bool uncommitted);

 private:
  /// How new input schedules the next iteration.
  enum class Schedule : std::uint8_t {
    kPost,        ///< A worker thread runs it.
    kInline,      ///< The calling thread may run it.
    kAfterBatch,  ///< Like kInline, but schedules nothing while the proposals must wait.
    kNever,       ///< The input waits for another iteration or for the next tick.
  };

  /// Calls `add` with the lock held. After close(), returns false and does not call it.
  template <class Add>
  bool put(Schedule schedule, Add add);
  void wake_at(MonoTime when);
  /// These functions require `mutex_`.
  void queue(raft::Message message);
  bool holds_batch() const;

  const raft::NodeId self_;
  const Clock& clock_;
  Executor& executor_;
  const std::function<void()> iterate_;

  mutable std::mutex mutex_;  // guards the rest
  Input input_;
  Batch batch_;
  BatchWindow window_;
  MonoTime timer_due_;  // of the last timer that ends a wait of the proposals
  bool scheduled_ = false;
  bool closed_ = false;
};

}  // namespace truss::server
