#pragma once

#include <optional>

#include "truss/apply/db_summary.h"
#include "truss/recovery/commit_check.h"
#include "truss/recovery/peer_messages.h"
#include "truss/recovery/replayable_wal.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Decides which states of the database a member can start from, given its WAL and `.snap` files.
class WalCoverage {
 public:
  /// `wal` is borrowed.
  WalCoverage(const ReplayableWal& wal, const DataDir& dir, FileSystem& files);

  /// Whether the WAL holds all entries after a snapshot that a database at `index` covers.
  bool replays_from(std::uint64_t index) const;
  /// Returns the entries that the WAL shows as committed. The result refers to this object.
  commit_check::CommittedLog committed_log() const;
  /// Whether the WAL shows that `state` belongs to another history.
  bool contradicts(const DatabaseState& state) const;
  /// Whether the member can start on `state` with the WAL as it is.
  bool fits(const DatabaseState& state) const;
  /// Returns the snapshot with which the member could start on `state`, as if a leader had sent it.
  /// Returns nullopt if there is none.
  std::optional<raft::SnapshotMark> snapshot_for(const DatabaseState& state) const;

 private:
  bool has_entries_after(raft::Index index) const;

  const ReplayableWal& wal_;
  std::vector<raft::Index> starts_;  ///< the snapshots whose `.snap` files are intact
  raft::Index superseded_;           ///< the newest snapshot that has no entry in the WAL
};

/// Checks that `db`, a state of the file `dir.db`, can have resulted from the WAL.
/// Errors: kFailedPrecondition if the database comes from another cluster or from a
/// restore that the WAL does not record.
Result<> check_database_belongs(const DbSummary& db, const ReplayableWal& wal, const DataDir& dir,
                                FileSystem& files);

/// Writes a `.snap` file for the database at `db_path`, and records the snapshot in the WAL. The
/// entries and the vote stay, and the term never falls. A corrupt WAL is left to its own repair,
/// which takes the term of the database's last entry from the `.snap` file.
/// Errors: kFailedPrecondition if the database does not know this member; I/O.
/// Durability: everything is on disk when the function returns.
Result<> record_snapshot(raft::SnapshotMark mark, const std::string& db_path,
                         const ReplayableWal& wal, const Settings& config,
                         const Services& environment);

}  // namespace truss::recovery
