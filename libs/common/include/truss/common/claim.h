#pragma once

#include <memory>
#include <string>

#include "truss/common/file_system.h"

/// A lock on a file or directory that is being created under a fixed name. The lock stops a second
/// process from mistaking the unfinished output for the remains of a crash. It is released when the
/// process exits, and has no effect on a file system without locks.
/// Errors: the functions below return kFailedPrecondition if another process holds the lock. They
/// leave other errors to be reported when the caller writes to the path.
namespace truss {

using Claim = std::unique_ptr<File>;

/// Locks the file at `path`, creating it if necessary. Existing contents are not changed. A link at
/// `path` is replaced by a new file. Also fails if `path` is a directory.
Result<Claim> claim_file(FileSystem& fs, const std::string& path);
/// Locks the existing directory at `path`.
Result<Claim> claim_directory(FileSystem& fs, const std::string& path);
/// Creates an empty directory at `path` and locks it. The remains of an earlier run are removed
/// first, unless another process has locked them. Also fails as remove_own_directory() does.
Result<Claim> claim_new_directory(FileSystem& fs, const std::string& path);

}  // namespace truss
