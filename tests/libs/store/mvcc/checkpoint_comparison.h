#pragma once

#include <string>

#include "truss/common/file_system.h"

namespace truss::mvcc {

/// Loads the checkpoint in `dir`, and compares the keys, histories, leases and used pages with
/// those that reading the whole database at `db` gives. Returns the first difference, or an empty
/// string. Errors: those of load_checkpoint(); kCorruption if the database cannot be read
/// completely.
Result<std::string> compare_checkpoint_with_rebuild(FileSystem& fs, const std::string& dir,
                                                    const std::string& db);

}  // namespace truss::mvcc
