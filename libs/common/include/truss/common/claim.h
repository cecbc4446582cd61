#pragma once

#include <memory>
#include <string>

#include "truss/common/file_system.h"

/// What is being made under a fixed name is kept from a second process, which would take it for
/// the remains of a crash. A claim ends with its process, and is void where the file system has no
/// locks. Errors: kFailedPrecondition if another has it; all others are left to who writes there.
namespace truss {

using Claim = std::unique_ptr<File>;

/// Creates the file if need be, and leaves its bytes alone.
Result<Claim> claim_file(FileSystem& fs, const std::string& path);
/// Makes it, empty: what is there and unclaimed is removed. Also fails if that can't be done.
Result<Claim> claim_new_directory(FileSystem& fs, const std::string& path);

}  // namespace truss
