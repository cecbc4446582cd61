#pragma once

#include <functional>
#include <memory>
#include <string>

#include "retained_log.h"
#include "truss/replica/replica.h"
#include "truss/snap/snapshotter.h"

namespace truss::replica {

/// peer::Endpoint could not send a larger snapshot.
inline constexpr std::size_t kMaxSnapshotBytes = 256u << 20;

/// The WAL and the `.snap` files of a node, and the copy in memory that raft reads. The files reach
/// back to the snapshot before the newest, in case the newest becomes corrupt.
class LogDirectory {
 public:
  /// `snapshot_files`, if not null, is the file system for the snapshots.
  LogDirectory(FileSystem& files, Process& process, Logger& logger, const std::string& dir,
               FileSystem* snapshot_files = nullptr)
      : files_(files),
        process_(process),
        logger_(logger),
        dir_(dir),
        snapshots_(snapshot_files ? *snapshot_files : files, logger, dir),
        entries_(files, logger, dir) {}

  /// Returns why a node cannot start from a snapshot. Any error but kCorruption ends open().
  using SnapshotCheck = std::function<Result<>(const raft::Snapshot&)>;

  /// `metadata` identifies the WAL, and begins with a wal::Identity. Errors: as for
  /// Replica::open().
  Result<> open(const Options& options, ByteView metadata, const SnapshotCheck& check = {});
  RetainedLog& entries() { return entries_; }
  const raft::HardState& hard_state() const { return entries_.memory().hard_state(); }
  /// Returns the newest snapshot, which may be empty.
  raft::Snapshot snapshot() const { return *entries_.snapshot(); }
  wal::Wal& wal() { return *wal_; }
  snap::Snapshotter& snapshot_files() { return snapshots_; }

  /// Stores the snapshot, the entries and the hard state. Errors: a full disk; nothing is changed.
  Result<> save(const raft::Ready& ready);
  /// Makes the commit index durable, which save() alone does not.
  void sync_commit_index();
  /// Stores a snapshot of this node, and removes older files. The WAL keeps the entries after
  /// `keep_after` and after the previous snapshot. Errors: a full disk; nothing is changed.
  Result<> add_snapshot(const raft::Snapshot& snapshot, raft::Index keep_after);
  /// Calls add_snapshot(), and drops the entries beyond the catch-up limits.
  /// Errors: a full disk or an oversized snapshot; nothing is changed.
  Result<> compact(const raft::Snapshot& snapshot, const Options& options);
  /// Syncs and unlocks the WAL, if it is open. Nothing may be stored afterwards.
  void close();
  /// Returns the error for a directory that has lost data.
  Unexpected lost(const std::string& what) const;

 private:
  Result<> create(const Options& options, ByteView metadata);
  Result<> recover(const Options& options, ByteView metadata, const raft::Snapshot& snapshot);
  Result<> check_owner(ByteView stored, ByteView expected) const;
  Result<raft::Snapshot> load_snapshot(const SnapshotCheck& check, std::string& rejection);
  Result<> save_snapshot(const raft::Snapshot& snapshot);
  void purge(raft::Index keep_after);

  FileSystem& files_;
  Process& process_;
  Logger& logger_;
  const std::string dir_;
  snap::Snapshotter snapshots_;
  std::unique_ptr<wal::Wal> wal_;
  RetainedLog entries_;
};

}  // namespace truss::replica
