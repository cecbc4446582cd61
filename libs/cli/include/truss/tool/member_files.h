#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/datadir/data_dir.h"

namespace truss::tool {

/// Distinguishes a directory that the user may not read from one that holds no member files.
/// *Errors:* kPermissionDenied if missing permissions may be hiding the member's files.
Result<> check_access(FileSystem& fs, const std::string& path);

/// Returns the words of the command that undoes `walctl reset-members` on `dir`.
std::vector<std::string> undo_reset_command(const datadir::DataDir& dir);

/// Fails with kFailedPrecondition, and suggests that command, if the WAL is sealed.
Result<> check_no_interrupted_reset(FileSystem& fs, const datadir::DataDir& dir);

/// Returns `path` if it is a file, or the path of the member's database if it is a directory.
/// *Errors:* kNotFound; kPermissionDenied; kFailedPrecondition for the database of an interrupted
/// `walctl reset-members` that can still be undone.
Result<std::string> db_of(FileSystem& fs, const std::string& path);

}  // namespace truss::tool
