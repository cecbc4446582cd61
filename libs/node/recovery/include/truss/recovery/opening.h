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

/// A data directory found fit to start on, and not changed yet.
struct OpenPlan : DirectoryLevel {
  /// The mark after which the WAL is replayed.
  raft::SnapshotMark start() const {
    if (!snapshot) return {};
    return {snapshot->metadata.index, snapshot->metadata.term};
  }

  /// The state of the db file to start from, and its pages. nullopt: there is none, or it is the
  /// newest for want of a better one.
  std::optional<StartingRoot> root;
  bool db_exists = false;
  wal::Identity identity;
  /// The snapshot to start from, or nullopt for the first entry. If it has no data, it has no
  /// usable
  /// `.snap` file, and the membership is in `db`.
  std::optional<raft::Snapshot> snapshot;
  /// Path of the database received with that snapshot, if a crash came before it was renamed to
  /// `db`: the start has to do that, and `db` above is what it holds. Empty: there is none.
  std::string received_db;
  /// Newest snapshot the log knows that neither db nor a received one covers.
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

/// Looks an existing directory over, changing nothing: is it whole, readable, not in use, of a
/// release we know, and free of what this member can't honour? Chooses the root of the db: the
/// older one if the newest is damaged and the log goes back so far. And the snapshot to start from:
/// the newest readable one that the log knows and the db, or one received with it, covers. Errors:
/// one line with file, place and what to do.
Result<OpenPlan> examine(const DataDir& dir, const Settings& config, FileSystem& files,
                         Executor& helper, WalExtent extent);

/// Whether the member keeps a checkpoint. The initial corruption check reads all values anyway.
inline bool uses_checkpoint(const Settings& config) { return !config.initial_corrupt_check; }

/// Entries that a received snapshot has overtaken: they lie behind it in the log, from a leader
/// before its own, and were never committed. Cuts them off.
void drop_overtaken(std::vector<raft::Entry>& entries, const std::optional<raft::Snapshot>& from);

/// How the log of a member of that level is read; `helper` takes part if there are processors for
/// it.
wal::ReadLimits read_limits(const Settings& config, CompatLevel level, Executor& helper);

}  // namespace truss::recovery
