#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/raft_loop.h"
#include "snapshots/received_database.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Saves this member's snapshots, sends snapshots to peers and installs snapshots from the leader.
/// Thread: any, unless stated otherwise.
class Snapshots {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;  ///< validates received databases
    mvcc::Backend& backend;
    mvcc::Store& store;
    WalThread& wal;
    RaftLoop& raft;
  };
  explicit Snapshots(Parts parts);

  /// Saves the membership as of the snapshot's index, so that the log before it can be purged.
  void save(raft::Snapshot snapshot);

  /// Sends each snapshot message with the database as currently committed, which must match the
  /// message's index.
  /// Thread: backend.
  void send(std::vector<raft::Message> messages);

  /// Returns a watcher that inspects a database from the leader while it is being received.
  std::shared_ptr<snap::DbWatcher> watch_database() { return received_->watch(); }
  /// See LocalMember::receive_snapshot().
  void receive(raft::Message message, std::string path, DoneCallback done);
  /// Replaces the database with the one received for the snapshot at `index`, then runs `done` on
  /// any thread. The snapshot must already be durable in the log.
  void install(raft::Index index, Task done);
  /// Releases the files that the installed snapshot at `index` made obsolete.
  void installed(raft::Index index) { p_.wal.snapshot_installed(index); }

  /// The consistent index of the database's older root, to which recovery from corruption may fall
  /// back.
  raft::Index older_root() const { return raft::Index(older_root_.load()); }

 private:
  Result<> send(raft::Message& message);
  void note_offered(const raft::Message& message);
  void remove_abandoned_before(raft::Index newest);

  const Parts p_;
  ThisMember& member_;
  const std::shared_ptr<ReceivedDatabase> received_ = std::make_shared<ReceivedDatabase>();
  std::atomic<std::uint64_t> older_root_{0};
  std::uint64_t newer_root_;  // backend thread
  std::mutex offered_mutex_;
  /// The snapshots that are being validated or that raft may yet accept, with the terms of their
  /// messages.
  std::map<raft::Index, raft::Term> offered_;
};

}  // namespace truss::server
