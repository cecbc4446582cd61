#pragma once

#include <optional>
#include <string>

#include "truss/common/file_system.h"

namespace truss::simulator {

/// Checks that the database in `data_dir` holds no entry beyond the commit index in the WAL.
/// Returns the violation, if any. Files that cannot be read are left to the member's next start.
std::optional<std::string> check_database_behind_wal(FileSystem& files,
                                                     const std::string& data_dir);

}  // namespace truss::simulator
