#pragma once

#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::tool {

/// The paths of a member's files. A path is empty if the file or directory does not exist.
struct MemberFiles {
  std::string wal;   ///< the directory of WAL segments
  std::string snap;  ///< the directory that holds the database and the `.snap` files
  std::string db;
};

/// Finds a member's files. `path` may be the data directory, its `member` directory, the `snap` or
/// `wal` directory, or a file in one of those two. For any other path, all fields are empty.
MemberFiles member_files(FileSystem& fs, const std::string& path);

/// Distinguishes a directory that the user may not read from one that holds no member files.
/// *Errors:* kPermissionDenied if missing permissions may be hiding the member's files.
Result<> check_access(FileSystem& fs, const std::string& path);

/// Returns `path` if it is a file, or the path of the member's database if it is a directory.
/// *Errors:* kNotFound, kPermissionDenied.
Result<std::string> db_of(FileSystem& fs, const std::string& path);

}  // namespace truss::tool
