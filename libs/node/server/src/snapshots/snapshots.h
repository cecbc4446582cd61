#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "consensus/raft_loop.h"
#include "snapshots/received_database.h"
#include "snapshots/send_pace.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// Snapshots of this member: saved beside the log, sent to peers, taken over from the leader.
/// Thread: any, where nothing else is said.
class Snapshots {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;  ///< reads what was received
    mvcc::Backend& backend;
    mvcc::Store& store;
    WalThread& wal;
    RaftLoop& raft;
  };
  explicit Snapshots(Parts parts);

  /// Keeps the membership as of the snapshot's index, so that the log before it may go.
  void save(raft::Snapshot snapshot);

  /// The messages' snapshots are filled in, and the database as it is in bolt now belongs to them.
  /// Thread: backend.
  void send(std::vector<raft::Message> messages);

  /// Wants to see a leader's database as it comes in.
  std::shared_ptr<snap::DbWatcher> watch_database() { return received_->watch(); }
  /// See LocalMember::receive_snapshot().
  void receive(raft::Message message, std::string path, DoneCallback done);
  /// Puts the database received with the snapshot at `index`, durable in the log, in the place of
  /// the present one, then runs `done` on any thread.
  void install(raft::Index index, Task done);
  /// The snapshot at `index` has become the state: forgets what it replaced.
  void installed(raft::Index index) { p_.wal.snapshot_installed(index); }

  /// Consistent index of the older root of the db: a start after damage may fall back to it.
  raft::Index older_root() const { return raft::Index(older_root_.load()); }

 private:
  Result<> send(raft::Message& message);

  const Parts p_;
  ThisMember& member_;
  const std::shared_ptr<ReceivedDatabase> received_ = std::make_shared<ReceivedDatabase>();
  const std::shared_ptr<SendPace> pace_;
  std::atomic<std::uint64_t> older_root_{0};
  std::uint64_t newer_root_;  // backend thread
};

}  // namespace truss::server
