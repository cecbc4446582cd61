#pragma once

#include "truss/datadir/data_dir.h"

namespace truss::datadir {

/// Undoes the file replacements that a crash has interrupted, and removes replaced files; see
/// rename_over(). A starting member calls this before it looks at any file, because it would
/// otherwise take a missing database or marker for a fact. Errors: I/O. Durable on return.
Result<> recover_replaced_files(FileSystem& fs, const DataDir& dir);

}  // namespace truss::datadir
