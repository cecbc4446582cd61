#pragma once

#include <string>

#include "truss/common/file_identity.h"
#include "truss/common/file_system.h"
#include "truss/wal/scan.h"

/// The sync record is a file that says how far the WAL was synced. A file-by-file copy of a running
/// member can have a record that is newer than its WAL, and so can a disk that has lost writes. To
/// tell these apart, the file stores its own inode and creation time, which a copy does not share.
/// See docs/decisions/0023-wal-repair.md.
/// Thread: any.
namespace truss::wal {

/// Makes the WAL in `dir` an original. Call it after Wal::record_syncs(), and before the first
/// write is acknowledged. Does nothing if there is no sync record, or if `identify` is null.
/// Errors: I/O. Durability: the record is on disk if its identity has changed.
Result<> mark_as_original(FileSystem& fs, const std::string& dir, const IdentifyFile& identify);

/// Whether the sync record in `dir` was written to another file. Returns false if that is unknown.
bool is_copy(FileSystem& fs, const std::string& dir, const IdentifyFile& identify);

/// Records the present end of the log as the takeover mark: no entry that another program, such as
/// etcd, has written to this WAL lies beyond it. Call it after Wal::record_syncs(). The mark moves
/// only if there is none, or if `foreign` says that another program has run since the last call.
/// Errors: I/O. Durability: the mark is on disk if it has changed.
Result<> mark_takeover(FileSystem& fs, const std::string& dir, bool foreign);

/// Returns nullopt if the sync record in `dir` has no takeover mark, as in release 0.4.0.
std::optional<raft::SnapshotMark> read_takeover(FileSystem& fs, const std::string& dir);

/// Whether reading a WAL while it is written can cause `fault`, in a WAL of so many `segments`.
bool may_result_from_copying(const inspect::Fault& fault, std::size_t segments);

}  // namespace truss::wal
