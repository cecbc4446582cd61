#pragma once

#include <string>
#include <vector>

#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// Checks that no file that a verdict depends on only seems to be missing.
/// *Errors:* kNotFound for a dangling link; kPermissionDenied; I/O.
Result<> check_reachable(FileSystem& fs, const DataDir& dir);

/// Returns one warning for each `.wal` file that segments_of() ignores.
std::vector<std::string> ignored_segments(FileSystem& fs, const DataDir& dir);

/// Returns one line for each file that gather() had to leave out without recording that in
/// `evidence`. Call it only if no member is writing the files.
std::vector<std::string> ignored_files(FileSystem& fs, const DataDir& dir,
                                       const Evidence& evidence);

/// Returns one line for each unreadable part that `evidence` records, for commands whose own output
/// does not list them.
std::vector<std::string> unreadable_parts(const DataDir& dir, const Evidence& evidence);

}  // namespace truss::waltool
