#pragma once

#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::tool {

/// Where a member keeps what; empty for what isn't there.
struct MemberFiles {
  std::string wal;   ///< the folder of segments
  std::string snap;  ///< the folder of the db and the `.snap` files
  std::string db;
};

/// Finds them from whatever an operator has at hand: the data directory, its `member` folder, the
/// folders `snap` and `wal` in that, or a file there. All empty for anything else.
MemberFiles member_files(FileSystem& fs, const std::string& path);

/// Tells a folder that can't be looked into from one that holds nothing.
/// *Errors:* kPermissionDenied if a member's folders may lie behind one that is closed.
Result<> check_access(FileSystem& fs, const std::string& path);

/// The db that a path means: the file itself, or that of the member whose folder it is.
/// *Errors:* kNotFound, kPermissionDenied.
Result<std::string> db_of(FileSystem& fs, const std::string& path);

}  // namespace truss::tool
