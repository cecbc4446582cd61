#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Returns the path of the database that was received with the snapshot at `index`.
std::string received_db_path(const std::string& snap_dir, raft::Index index);

/// Verifies every page of a database from another member. A file from etcd has no checksums, so it
/// is checked for its structure and for records that cannot be decoded.
/// Errors: kCorruption; I/O. Thread: one that may block.
Result<> verify_received(FileSystem& files, const std::string& path);

/// Gives a snapshot without v2 data, as etcd 3.8 sends it, the membership from the database at
/// `path`. Errors: kFailedPrecondition if that lists no members; kCorruption; I/O.
/// Thread: one that may block.
Result<> add_missing_v2_data(FileSystem& files, const std::string& path, raft::Snapshot& snapshot);

/// Checks that a member at `level` can install the received `snapshot` and the database at `path`.
/// Changes nothing. Errors: kCorruption; kFailedPrecondition if the database is older than the
/// snapshot, or if the cluster version is above `level`.
/// Thread: one that may block.
Result<> check_received(FileSystem& files, const std::string& path, const raft::Snapshot& snapshot,
                        CompatLevel level);

}  // namespace truss::recovery
