#pragma once

#include <optional>
#include <string>

#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"

/// The sync record is a file that says how far the WAL was synced. That file also stores the
/// takeover mark, by which a member recognizes a backup that etcd has written. Thread: any.
namespace truss::wal {

/// Records the present end of the log as the takeover mark: no entry that another program, such as
/// etcd, has written to this WAL lies beyond it. Call it after Wal::record_syncs(). The mark moves
/// only if there is none, or if `foreign` says that another program has run since the last call.
/// Errors: I/O. Durability: the mark is on disk if it has changed.
Result<> mark_takeover(FileSystem& fs, const std::string& dir, bool foreign);

/// Returns nullopt if the sync record in `dir` has no takeover mark, as in release 0.4.0.
std::optional<raft::SnapshotMark> read_takeover(FileSystem& fs, const std::string& dir);

}  // namespace truss::wal
