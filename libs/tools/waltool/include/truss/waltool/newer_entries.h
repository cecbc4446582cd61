#pragma once

#include <cstdint>
#include <string>

#include "truss/common/file_system.h"

namespace truss::waltool {

/// Returns a warning if the database at `db`, which has applied the entry `applied`, belongs to a
/// member whose WAL has later entries or cannot be found. Returns an empty string otherwise.
/// If etcd has written the database, this function reads the last segments of the WAL.
std::string warning_of_newer_entries(FileSystem& fs, const std::string& db, std::uint64_t applied);

}  // namespace truss::waltool
