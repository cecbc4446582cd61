#pragma once

#include <optional>

#include "truss/recovery/lost_commit.h"
#include "truss/recovery/opening.h"
#include "truss/recovery/startup_repair.h"
#include "truss/recovery/table.h"
#include "truss/recovery/wal_repair.h"

namespace truss::recovery {

/// What is known besides the files, mostly from the earlier steps of the same start.
struct RecoveryProgress {
  /// A member verifies most leaves of its database only while it loads them, so that it reads them
  /// once. A tool does not load them, and sets this flag instead.
  bool verify_all = false;
  std::optional<Error> start_error{};  ///< why the directory, which seemed usable, failed to load
  bool undecodable = false;          ///< the records cannot be loaded, whatever their checksums say
  bool cluster_rolled_back = false;  ///< no peer has the entries that a restored backup lacks
  // These two fields bound the number of repairs on a disk that corrupts every new file.
  bool wal_rewritten = false;  ///< since the last repair of the database
  int database_repairs = 0;
};

/// What a data directory holds, and the plans for its repair.
struct Inspection {
  /// Returns the values by which the recovery table (table.h) chooses an action. Does no I/O.
  TableInputs table_inputs(const Settings& config) const;

  Result<OpenPlan> opening;  ///< how to open the files as they are, or why that is impossible
  TableInputs::Marker marker = TableInputs::Marker::kNone;
  std::optional<LostCommit> lost_commit{};  ///< set if that marker file describes these files

  // The remaining facts are gathered only if the directory cannot be opened or its WAL is in doubt.
  bool in_use = false;
  bool rewrite_interrupted = false;
  /// Another program has written the directory after the sync record (`wal/last-sync`), which says
  /// how far the WAL was synced. All other facts disregard such a stale record.
  bool stale_record = false;
  bool record_is_ahead = false;  ///< the stale record describes entries that the WAL lacks
  /// This member has peers, and its files may be a backup from before Truss took over from etcd, on
  /// which no program has run since. The sync record is then not treated as stale.
  bool restored_backup = false;
  bool is_cut_without_database = false;  ///< see find_cut_without_database()
  Result<> belongs{};   ///< an error if the database has not resulted from this WAL
  Result<> admitted{};  ///< an error if the member has used up its repairs
  std::optional<WalRepair> wal_repair{};          ///< set if the WAL or a `.snap` file is corrupt
  std::optional<DatabaseFault> database_fault{};  ///< set if the database is unusable
};

/// Reads a data directory and changes nothing.
/// Thread: one that may block.
Inspection inspect_directory(const Settings& config, const Services& env,
                             const RecoveryProgress& progress);

/// Whether another process has the database or the WAL open.
bool is_directory_in_use(const DataDir& dir, FileSystem& files);
/// Returns nullopt unless the WAL shows its owner and its end without the sync record.
std::optional<wal::Salvage> salvage_without_record(const WalSummary& summary);

/// Returns the member's error message for a row that refuses to start.
Error rejection_for(Case row, const Inspection& found, const Settings& config);

/// Returns the state in which all repairs have succeeded.
Inspection usable_after(const Inspection& found, const wal::Identity& identity);
/// Returns the facts that would hold once the database had been repaired to `state`.
Inspection inspect_after_repair(const Inspection& found, const DatabaseState& state,
                                const Settings& config, const Services& env);

}  // namespace truss::recovery
