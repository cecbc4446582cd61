#pragma once

#include <cstdint>
#include <string>

#include "truss/common/file_system.h"

namespace truss::waltool {

/// Returns a warning if the database at `db`, which has applied the entry `applied`, belongs to a
/// member whose WAL has later entries or cannot be found. Returns an empty string otherwise.
/// If etcd has written the database, this function reads the last segments of the WAL.
std::string warning_of_newer_entries(FileSystem& fs, const std::string& db, std::uint64_t applied);

/// Whether `path` is a directory that has a member's database, but not its WAL.
bool lacks_wal(FileSystem& fs, const std::string& path);

/// Checks that the WAL of the data directory `dir` can show all acknowledged writes. Reads the
/// whole WAL. Errors: kCorruption if the database is corrupt; kFailedPrecondition if the WAL is
/// missing, or cannot be applied for another reason.
Result<> check_wal_applies(FileSystem& fs, const std::string& dir);

}  // namespace truss::waltool
