#pragma once

#include <string>

#include "truss/schema/history.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// Looks for an entry that the backup `dir.db` must have applied, but whose effect it lacks: a
/// deleted key, or a lease, user or role that was added or removed. compare_values() checks the
/// puts. Only the entries after `after` count, and the WAL must have all of them.
/// Returns a description of the contradiction, or an empty string. *Errors:* kCorruption; I/O.
Result<std::string> find_missing_effect(FileSystem& fs, const DataDir& dir,
                                        const Evidence& evidence, raft::Index after);

/// Returns the revisions that the backup at `dir.db` lacks and marks as compacted, as an incomplete
/// salvage does, although neither the WAL nor the `replaced` database records that compaction.
/// If neither shows where the last real compaction was, returns only the last such range.
/// Errors: kCorruption; I/O.
Result<std::vector<schema::RevisionRange>> find_hidden_gaps(
    FileSystem& fs, const DataDir& dir, const std::optional<schema::Summary>& replaced);

}  // namespace truss::waltool
