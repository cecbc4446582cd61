#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/loop/raft_loop.h"
#include "snapshots/received_database.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Saves, sends and receives raft snapshots. A snapshot consists of the membership at a log index
/// and of a database. A saved snapshot is a small `.snap` file that relies on this member's own
/// database. A snapshot for a peer is accompanied by the whole database file.
///
/// States of a snapshot from the leader:
/// 1. Received: the transport has stored its database in the `snap` directory.
/// 2. Offered: receive() validates the database and passes the message to raft. If raft never
///    accepts it, a later receive() deletes the file.
/// 3. Durable: raft has accepted the snapshot, and the WAL has recorded it.
/// 4. Installed: ApplyLoop has called install(), which replaces the member's database.
///
/// Invariants:
/// - A `.snap` file is saved only after the database is committed up to its index.
/// - A database is sent only if its consistent index equals the snapshot's index.
/// - Raft accepts only a snapshot whose database is valid, because accepting cannot be undone.
///
/// Executor: ApplyLoop calls save(), install() and installed() on the apply executor, and send() on
/// the backend executor. Any thread may call the other functions. Validation runs on the snapshot
/// executor.
class Snapshots {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;  ///< validates received databases
    mvcc::Backend& backend;
    mvcc::Store& store;
    WalThread& wal;
    RaftLoop& raft;
  };
  explicit Snapshots(Dependencies dependencies);

  /// Commits the database, saves `snapshot` as a `.snap` file and in the WAL, and then notifies
  /// RaftLoop. The log before it can then be purged. Returns before any of this is durable. On a
  /// full disk, the snapshot is skipped.
  void save(raft::Snapshot snapshot);

  /// Sends each snapshot message with the committed database, which must be at the message's index.
  /// Reports failures to raft. Thread: backend.
  void send(std::vector<raft::Message> messages);

  /// Returns a watcher that inspects a database from the leader while it is being received.
  std::shared_ptr<snap::DbWatcher> watch_database() { return received_->watch(); }
  /// Validates the database at `path`, and passes `message` to raft. Deletes an invalid database.
  /// `done` receives the result. See LocalMember::receive_snapshot().
  void receive(raft::Message message, std::string path, DoneCallback done);
  /// Replaces the database with the one received for the snapshot at `index`, and then runs `done`
  /// on the backend executor. The snapshot must already be durable in the WAL.
  void install(raft::Index index, Task done);
  /// Releases the files that the installed snapshot at `index` made obsolete.
  void installed(raft::Index index) { p_.wal.snapshot_installed(index); }

  /// Returns the consistent index of the previous database commit, to which recovery from
  /// corruption may roll back. Returns 0 until this run has committed or installed a database.
  raft::Index older_root() const { return raft::Index(older_root_.load()); }

 private:
  Result<> send(raft::Message& message);
  void record_offered(const raft::Message& message);
  void remove_abandoned_before(raft::Index newest);

  const Dependencies p_;
  ThisMember& member_;
  const std::shared_ptr<ReceivedDatabase> received_;
  std::atomic<std::uint64_t> older_root_{0};
  std::uint64_t newer_root_;  // the consistent index of the last commit; backend executor only
  std::mutex offered_mutex_;
  /// The snapshots that are being validated or that raft may yet accept, with the terms of their
  /// messages.
  std::map<raft::Index, raft::Term> offered_;
};

}  // namespace truss::server
