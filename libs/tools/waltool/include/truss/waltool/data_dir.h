#pragma once

#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/datadir/data_dir.h"

namespace truss::waltool {

using datadir::DataDir;

/// Finds the pieces from whatever datadir::find() takes, or from a bare folder of segments.
/// \param wal_dir  overrides, as the server's `--wal-dir`; may be empty
/// *Errors:* kNotFound if no log is there.
Result<DataDir> locate(FileSystem& fs, const std::string& dir, const std::string& wal_dir = "");

}  // namespace truss::waltool
