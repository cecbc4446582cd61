#pragma once

#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"

namespace truss::snap {
struct V2Membership;
}

/// How the member's recovery and the tools build the contents of `.snap` files.
/// Thread: any.
namespace truss::recovery {

/// Returns the snapshot at `mark` of a cluster with this membership.
raft::Snapshot make_snapshot(raft::SnapshotMark mark, const snap::V2Membership& membership);

}  // namespace truss::recovery
