#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/datadir/data_dir.h"
#include "truss/wal/segment.h"

/// While `walctl reset-members` or its undoing replaces a directory's files, the WAL is "sealed":
/// its first segment has a name from which no release of etcd or Truss can start.
namespace truss::recovery {

inline constexpr wal::SegmentName kSealedSegment{0, raft::Index(UINT64_MAX)};

bool is_sealed(FileSystem& files, const std::string& wal_dir);

/// Fails with kFailedPrecondition if the WAL is sealed. The files then belong to two clusters, and
/// only the undo knows where the acknowledged writes are.
Result<> check_not_sealed(FileSystem& files, const datadir::DataDir& dir);

}  // namespace truss::recovery
