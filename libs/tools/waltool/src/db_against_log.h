#pragma once

#include <string>

#include "history/history.h"
#include "truss/schema/history.h"
#include "truss/waltool/value_check.h"

namespace truss::waltool {

/// The result of comparing a database with its WAL. See Examination.
struct DbComparison {
  std::string mismatch{};
  bool no_common_write = false;  ///< the WAL has changes, but the database shows none of them
  std::string missing{};         ///< describes revisions that the database should have, but lacks
  std::string wrong{};  ///< a difference that cannot tell a corrupt database from a foreign one
};

/// Compares the database's newest revisions with the last entries that it has applied. Does no I/O.
DbComparison compare_with_log(const history::History& past, const Evidence& evidence);

/// Works like the public compare_values(), on the History that was read from `dir`.
Result<ValueCheck> compare_values(FileSystem& fs, const DataDir& dir, const history::History& past);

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
