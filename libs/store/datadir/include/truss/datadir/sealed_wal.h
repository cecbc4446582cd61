#pragma once

#include <string>

#include "truss/datadir/data_dir.h"

/// While `walctl reset-members` or its undoing replaces a directory's files, the WAL is "sealed":
/// its first segment has a name from which no release of etcd or Truss can start.
namespace truss::datadir {

inline constexpr const char* kSealedSegment = "0000000000000000-ffffffffffffffff.wal";

/// The copy of the database that gets the revision bump, and then replaces the database.
inline std::string new_db_path(const DataDir& dir) { return join_path(dir.snap, "db.remembering"); }

bool is_sealed(FileSystem& fs, const std::string& wal_dir);

/// Returns the refusal for a directory that `walctl reset-members` has left unfinished. Its files
/// belong to two clusters, and only the undo knows where the acknowledged writes are.
Error interrupted_reset(const DataDir& dir);

}  // namespace truss::datadir
