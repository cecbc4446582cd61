#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::waltool {

/// Checks an output path that the user has named, before anything is written. Links are followed
/// on a PosixFileSystem.
/// \param inputs  the files that the command reads; a data directory stands for its database
/// \param temporary_suffix  what the command appends to `output` to name its temporary file
/// *Errors:* kFailedPrecondition if the command would replace an input, or a file that a member
/// needs in its data directory or WAL directory.
Result<> check_output_path(FileSystem& fs, const std::string& output,
                           const std::vector<std::string>& inputs = {},
                           const std::string& temporary_suffix = "");

/// Replaces the name of the file `temporary` in `error` with a name that the user knows. That file
/// has the data of `input` and becomes `output`, so only a failed system call concerns `output`.
Error without_temporary(Error error, const std::string& temporary, const std::string& input,
                        const std::string& output);

}  // namespace truss::waltool
