#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/apply/db_summary.h"
#include "truss/apply/level.h"
#include "truss/bolt/sound_root.h"
#include "truss/mvcc/checkpoint.h"
#include "truss/raft/types.h"
#include "truss/recovery/settings.h"
#include "truss/wal/wal.h"

namespace truss::recovery {

/// A usable state of the database.
struct StartingRoot : bolt::SoundRoot {
  /// Its key index, or why that must be rebuilt. kNotFound means that there is no checkpoint.
  Result<mvcc::LoadedCheckpoint> checkpoint;
};

/// Describes how to start on a usable data directory. Making the plan changes no file.
struct OpenPlan : DirectoryLevel {
  /// The mark after which the WAL is replayed.
  raft::SnapshotMark start() const {
    if (!snapshot) return {};
    return {snapshot->metadata.index, snapshot->metadata.term};
  }

  /// The state of the database to start from, and its pages. It is nullopt if there is no database,
  /// or if the newest state is used because the previous one does not fit the WAL.
  std::optional<StartingRoot> root;
  bool db_exists = false;
  wal::Identity identity;
  /// The snapshot to start from, or nullopt to start from the first entry. A snapshot without data
  /// has no usable `.snap` file, and the membership is then in `db`.
  std::optional<raft::Snapshot> snapshot;
  /// The path of the database that was received with that snapshot, if a crash has prevented its
  /// installation. Otherwise empty. The start must rename that file, and `db` describes it.
  std::string received_db;
  /// The newest snapshot in the WAL that neither the database nor a received database covers.
  raft::SnapshotMark unreached;
  /// The WAL is readable, but has anomalies or may end before its last sync (see inspection.h).
  bool wal_in_doubt = false;
  /// The WAL after start(), if it has no anomaly. The member then need not read it again.
  std::optional<wal::ReadResult> log;
  /// The records before this point were not read, and remain to be verified.
  std::optional<wal::ResumePoint> wal_skipped_to;
};

/// How much of the WAL examine() reads. It reads all of it if it finds anything unusual.
enum class WalExtent : std::uint8_t { kNeeded, kAll };

/// Checks that an existing directory is complete, readable, not in use, from a known release, and
/// free of unsupported data. Changes nothing. It also chooses:
/// - The database's root: the older one if the newest is corrupt and the WAL reaches back that far.
/// - The snapshot: the newest readable one that the WAL records and that the database, or a
///   database received with the snapshot, covers.
///
/// Errors: one line that names the file, the position and what to do.
Result<OpenPlan> examine(const DataDir& dir, const Settings& config, FileSystem& files,
                         WalExtent extent);

/// Whether the member keeps a checkpoint. The initial corruption check reads all values anyway.
inline bool uses_checkpoint(const Settings& config) { return !config.initial_corrupt_check; }

/// Returns the limits for reading the WAL at `level`.
wal::ReadLimits read_limits(const Settings& config, CompatLevel level);

}  // namespace truss::recovery
