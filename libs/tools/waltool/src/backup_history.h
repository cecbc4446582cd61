#pragma once

#include <string>

#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// Looks for an entry that the backup `dir.db` must have applied, but whose effect it lacks: a
/// deleted key, or a lease, user or role that was added or removed. compare_values() checks the
/// puts. Only the entries after `after` count, and the WAL must have all of them.
/// Returns a description of the contradiction, or an empty string. *Errors:* kCorruption; I/O.
Result<std::string> find_missing_effect(FileSystem& fs, const DataDir& dir,
                                        const Evidence& evidence, raft::Index after);

}  // namespace truss::waltool
