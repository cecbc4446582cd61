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

/// Returns why the WAL of the data directory `dir` cannot show all acknowledged writes, because it
/// is missing or cannot be applied, or else an empty string. Reads the whole WAL.
std::string doubt_about_wal(FileSystem& fs, const std::string& dir);

}  // namespace truss::waltool
