#pragma once

#include <string>

#include "history/history.h"
#include "truss/waltool/backup_repair.h"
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

/// Looks for an entry that the backup of `plan` must have applied, but whose effect it lacks: a
/// deleted key, or a lease, user or role that was added or removed. compare_values() checks the
/// puts. Only the entries after `after` count, and the WAL must have all of them. Also fills
/// `plan.missing`, with the help of the `replaced` database, and may add a warning.
/// Returns a description of the contradiction, or an empty string. *Errors:* kCorruption; I/O.
Result<std::string> compare_backup(FileSystem& fs, raft::Index after,
                                   const std::optional<schema::Summary>& replaced,
                                   BackupPlan& plan);

}  // namespace truss::waltool
