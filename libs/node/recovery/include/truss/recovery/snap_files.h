#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"

namespace truss::snap {
struct V2Membership;
}

/// How the member's recovery and the tools read `.snap` files and build their contents.
/// Thread: any.
namespace truss::recovery {

/// Reads the `.snap` file of `mark` in `dir`. A corrupt file stays in place.
/// Errors: kCorruption; I/O.
Result<raft::Snapshot> read_snap_file(FileSystem& files, const std::string& dir,
                                      raft::SnapshotMark mark);

/// Returns the snapshot at `mark` of a cluster with this membership.
raft::Snapshot make_snapshot(raft::SnapshotMark mark, const snap::V2Membership& membership);

}  // namespace truss::recovery
