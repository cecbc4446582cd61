#pragma once

#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/datadir/data_dir.h"

namespace truss::tool {

/// Distinguishes a directory that the user may not read from one that holds no member files.
/// *Errors:* kPermissionDenied if missing permissions may be hiding the member's files.
Result<> check_access(FileSystem& fs, const std::string& path);

/// Returns `path` if it is a file, or the path of the member's database if it is a directory.
/// *Errors:* kNotFound, kPermissionDenied.
Result<std::string> db_of(FileSystem& fs, const std::string& path);

}  // namespace truss::tool
