#pragma once

#include <memory>
#include <string>

#include "truss/replica/replica.h"
#include "truss/snap/snapshotter.h"

namespace truss::replica {

/// peer::Endpoint could not send a larger snapshot.
inline constexpr std::size_t kMaxSnapshotBytes = 256u << 20;

/// The WAL and the `.snap` files of a node, and the copy in memory that raft reads. The files reach
/// back to the snapshot before the newest, in case the newest becomes corrupt.
class LogDirectory {
 public:
  LogDirectory(FileSystem& files, Process& process, Logger& logger, const std::string& dir)
      : files_(files),
        process_(process),
        logger_(logger),
        dir_(dir),
        snapshots_(files, logger, dir) {}

  /// Errors: as for Replica::open().
  Result<> open(const Options& options);
  const raft::MemoryStorage& storage() const { return storage_; }

  /// Stores the snapshot, the entries and the hard state. Errors: a full disk; nothing is changed.
  Result<> save(const raft::Ready& ready);
  /// Stores a snapshot of this node, and drops the entries beyond the catch-up limits.
  /// Errors: a full disk or an oversized snapshot; nothing is changed.
  Result<> compact(const raft::Snapshot& snapshot, const Options& options);
  /// Returns the error for a directory that has lost data.
  Unexpected lost(const std::string& what) const;

 private:
  Result<> create(const wal::Identity& identity, const Options& options);
  Result<> recover(const wal::Identity& identity, const Options& options);
  Result<raft::Snapshot> load_snapshot();
  Result<> save_snapshot(const raft::Snapshot& snapshot);
  void purge();

  FileSystem& files_;
  Process& process_;
  Logger& logger_;
  const std::string dir_;
  snap::Snapshotter snapshots_;
  std::unique_ptr<wal::Wal> wal_;
  raft::MemoryStorage storage_;
};

}  // namespace truss::replica
