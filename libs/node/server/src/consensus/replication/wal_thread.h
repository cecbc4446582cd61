#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "state/this_member.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/common/log_rate_limit.h"
#include "truss/common/process.h"
#include "truss/mvcc/backend.h"
#include "truss/raft/types.h"
#include "truss/server/config.h"
#include "truss/snap/snapshotter.h"
#include "truss/wal/wal.h"

namespace truss::server {

/// Makes the raft thread's work durable: appends the queued jobs in batches, syncs once per batch,
/// and hands them back. Also saves snapshots and holds bolt commits back until the log covers them.
///
/// Full-behaviour of its mailbox: none of its own; the raft thread bounds what is un-synced.
/// Failures end the process (in the WAL, or here for `.snap` files).
/// Lives on: the WAL executor; the public functions may be called from any thread.
class WalThread final : public mvcc::WalGate {
 public:
  /// What one MsgStorageAppend asks for.
  struct Job {
    raft::HardState state;  ///< empty: unchanged
    std::vector<raft::Entry> entries;
    raft::Snapshot snapshot;               ///< received from a leader; empty: none
    std::vector<raft::Message> responses;  ///< to be sent when the rest is durable
  };
  /// Who hears that jobs are durable: the raft loop.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// Jobs in the order given to append(). Thread: WAL; it must only post.
    virtual void appended(std::vector<Job> jobs) = 0;
  };

  struct Parts {
    ThisMember& member;
    Executor& executor;
    std::unique_ptr<wal::Wal> wal;
    raft::HardState last_state;  ///< as read from the log
  };
  explicit WalThread(Parts parts);
  /// Once, before the first append().
  void deliver_to(Listener& listener) { listener_ = &listener; }

  /// From now on, maintains LiveStatus::wal_deleted. Once, before the first append().
  void start();

  void append(Job job);
  /// Takes over a state of which only the commit index moved, while no job is under way: it goes to
  /// the log with whatever comes next, and wakes nobody.
  void note(const raft::HardState& state);
  void when_synced(std::uint64_t index, Task done) override;
  /// `.snap` file, then SNAPSHOT record, then release of the segments before it; then `done`, on
  /// the WAL thread. The db must cover the snapshot already. Does nothing if the disk is full, or
  /// the WAL is deleted.
  void save_snapshot(raft::Snapshot snapshot, Task done);
  /// The db has gone over to the received snapshot at `index`: releases the segments before it and
  /// deletes databases received before it.
  void snapshot_installed(raft::Index index);
  /// Makes the next start read the whole WAL.
  void forget_resume_point() {
    executor_.post([this] { wal_->forget_resume_point(); });
  }

  /// Makes everything durable; from then on when_synced() answers at once. After the executor has
  /// stopped. Thread: the stopping one.
  void finish();
  /// Ends the log cleanly; nothing may follow. After finish().
  void close();

 private:
  struct Gate {
    raft::Index index;
    Task done;
  };

  void watch_for_deletion();
  bool check_deletion();
  void schedule();
  void turn();
  void sync();
  void release_to(raft::Index snapshot);
  /// Returns an error, and writes nothing, if the disk has no space for the job's snapshot.
  Result<> write(Job& job);
  void write_noted(const raft::HardState& state);
  bool needs_sync(const Job& job);
  bool entries_are_queued();
  void open_gates();
  /// Returns an error, and leaves no file behind, only if the disk is full.
  Result<> try_write_snapshot(const raft::Snapshot& snapshot);
  void note_counts();

  Executor& executor_;
  Clock& clock_;
  Process& process_;
  ThisMember& owner_;
  Logger& logger_;
  LiveStatus& status_;
  std::unique_ptr<wal::Wal> wal_;
  raft::HardState last_state_;
  raft::HardState synced_state_ = last_state_;
  raft::Index recorded_snapshot_;  // the newest one of this run with a file and a synced record
  snap::Snapshotter snapshotter_;
  const bool conf_state_in_log_;  // SNAPSHOT records with ConfState, as 3.5 and later
  Listener* listener_ = nullptr;
  std::vector<Gate> gates_;
  LogRateLimit slow_syncs_;

  std::mutex mutex_;       // guards the mailbox below
  raft::HardState noted_;  // before jobs_; empty: none
  std::vector<Job> jobs_;
  std::vector<Gate> new_gates_;
  bool scheduled_ = false;
  bool finished_ = false;
};

}  // namespace truss::server
