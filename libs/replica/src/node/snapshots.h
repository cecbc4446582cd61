#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <optional>

#include "node/apply_queue.h"
#include "node/context.h"
#include "ready_loop.h"
#include "snapshot_schedule.h"
#include "truss/cluster/transport.h"
#include "truss/snap/state_file.h"

namespace truss::replica {

/// Takes, sends and restores the snapshots of a node. A snapshot is captured in the order of the
/// apply queue, and replaces log entries only when the state machine has acknowledged it: either
/// the state's durable index covers it, or its state file is on disk. Thread: raft's.
class Snapshots {
 public:
  using Send = std::function<void(raft::Message, std::unique_ptr<cluster::SnapshotSource>)>;

  Snapshots(NodeContext& node, LogDirectory& log, ReadyLoop& loop, ApplyQueue& applies,
            raft::Index durable_index, Send send)
      : node_(node),
        log_(log),
        loop_(loop),
        applies_(applies),
        send_(std::move(send)),
        last_command_(durable_index) {}

  /// Checks that the state has what `snapshot` covers, or can be restored from it.
  Result<> check_start(const raft::Snapshot& snapshot) const;
  /// Queues a restore, unless the state has all commands of the snapshot. Returns its members.
  Result<Membership> restore(const raft::Snapshot& snapshot);

  /// Counts a committed entry.
  void note_entry(const raft::Entry& entry);
  /// Notes a committed command. Returns false if the state had it before the start.
  bool note_command(raft::Index index);

  /// Takes a snapshot message of raft, and sends it when there is a suitable file.
  void request(raft::Message message);
  void on_sent(raft::NodeId to, bool delivered);
  /// Forgets the requests of a former term.
  void forget_requests() { transfers_.clear(); }
  /// Whether a follower's snapshot waits for the state machine to finish earlier work.
  bool blocks_follower() const;
  /// Starts the work that is due. Call it when all committed entries have been handed over.
  void advance();

  /// Verifies a state file, and removes it if it is corrupt. Thread: one that may block.
  Result<> verify_file(raft::Index index) const;
  /// Interrupts the reading and writing of files. Thread: any.
  void cancel() { canceled_ = true; }

 private:
  struct Transfer {
    std::optional<raft::Message> request;  ///< empty while the file is being sent
    std::uint64_t not_before = 0;          ///< a tick
    std::uint64_t pause_ticks = 0;
    bool sending = false;
  };
  struct Capture {
    raft::SnapshotMetadata metadata;
    snap::StateHeader header;
    bool with_file = false;
    std::uint64_t logged_bytes = 0;
    Result<std::uint64_t> file_bytes = 0;
  };
  struct Milestone {
    raft::Index index;
    std::uint64_t logged_bytes = 0;
  };

  Result<> restore_state(StateMachine& state, snap::StateReader& reader,
                         const snap::StateHeader& header, raft::Index index);
  bool is_due(const Transfer& transfer) const;
  bool suits_requests(const raft::Snapshot& snapshot) const;
  void send_stored(raft::Snapshot snapshot);
  void capture(bool with_file);
  Result<> capture_state(StateMachine& state, Capture capture);
  Result<std::uint64_t> write_file(SnapshotWriter writer, raft::Index index) const;
  void finish(const Capture& capture);
  Result<> store(const raft::Snapshot& snapshot, const Capture& capture);
  raft::Index needed_by_followers(raft::Index newest);
  void send_to_waiting(const raft::Snapshot& snapshot);
  void postpone(Transfer& transfer) const;
  void remove_covered_files();

  NodeContext& node_;
  LogDirectory& log_;
  ReadyLoop& loop_;
  ApplyQueue& applies_;
  const Send send_;
  std::atomic<bool> canceled_{false};
  raft::Index last_command_;  ///< the last one that the state has, or will get from the queue
  SnapshotSchedule schedule_{UINT64_MAX, node_.options.log_bytes};
  bool busy_ = false;  ///< a capture or a verification is in progress
  std::atomic<bool> capture_queued_{false};
  std::map<raft::NodeId, Transfer> transfers_;
  std::uint64_t logged_bytes_ = 0;    ///< since the start
  std::uint64_t file_bytes_ = 0;      ///< of the last state file that this node has written
  std::deque<Milestone> milestones_;  ///< the snapshots back to which the WAL may be kept
  raft::Index covered_;  ///< state files up to here may exist, but the state does not need them
};

}  // namespace truss::replica
