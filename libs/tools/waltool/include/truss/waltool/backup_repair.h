#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/waltool/judge.h"
#include "truss/waltool/salvage_mark.h"

/// Replaces a lost database with a backup. The backup is an earlier state of the same database, so
/// the member's next start replays the WAL from there, and reaches the last write.
namespace truss::waltool {

/// Returns the first entry that a backup must include for the WAL to hold all later writes. Returns
/// nullopt if no backup suffices, because the WAL has lost its end. Does no I/O.
std::optional<raft::Index> oldest_usable_backup(const Evidence& evidence,
                                                const Judgement& judgement);

/// A backup that continues into the WAL, and the directory as it would be with that database.
struct BackupPlan {
  std::string backup;
  std::uint64_t database_bytes = 0;  ///< the size of the backup without its hash

  Evidence evidence{};
  Judgement judgement{};  ///< its repair must follow install_backup()
  /// The revisions that the backup lacks, as an incomplete salvage does, and that stay lost.
  std::vector<schema::RevisionRange> missing{};
  std::optional<SalvageMark> mark{};  ///< set if the backup is the result of an incomplete salvage
  /// `judgement` gives up a corrupt end of the WAL, which no other member can supply.
  bool discards_end = false;
  std::vector<std::string> warnings{};
};

/// Checks the snapshot or database file `backup` against the WAL, and changes nothing. `evidence`
/// and `judgement` describe the directory as it is.
/// *Errors:* kCorruption if the backup is corrupt; kFailedPrecondition if it comes from another
/// cluster or history, is newer than the WAL, or is older than oldest_usable_backup(); I/O.
Result<BackupPlan> plan_backup_repair(FileSystem& fs, const Evidence& evidence,
                                      const Judgement& judgement, const std::string& backup);

/// Checks that the backup and the WAL lack no data, unless the operator has `accepted` that loss on
/// a member without other voters. Returns one line for each accepted loss.
/// *Errors:* kFailedPrecondition.
Result<std::vector<std::string>> check_backup_losses(const BackupPlan& plan, bool accepted);

/// Describes install_backup() in one line.
std::string backup_step(const BackupPlan& plan);

/// Copies the backup to the place of the database. Returns the new name of the old database, or ""
/// if there was none. *Errors:* kUnavailable if a member holds the WAL; I/O.
/// *Durability:* everything is on disk. A crash leaves the old database, none, or the backup.
Result<std::string> install_backup(const Services& env, const BackupPlan& plan);

}  // namespace truss::waltool
