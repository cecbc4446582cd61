#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"
#include "truss/recovery/wal_summary.h"
#include "truss/schema/buckets.h"
#include "truss/wal/sync_record.h"

namespace truss::recovery {

/// The part of a WalSummary that a member can replay, from its oldest segment to the first fault.
struct ReplayableWal {
  std::optional<wal::Identity> identity;
  bool intact = false;  ///< nothing that is known to have been synced is missing
  bool has_first_segment = false;
  raft::Index oldest_start;  ///< the lowest index of a snapshot at which the WAL can be opened
  raft::HardState hard_state;
  raft::Index highest_commit;  ///< also of the records after the first fault, and the sync record
  std::vector<raft::SnapshotMark> snapshots;  ///< above index 0, in log order
  std::vector<ConfChangeAt> conf_changes;     ///< by index
  /// The last entries that follow each other without a gap are [first, last].
  raft::Index first;
  raft::Index last;
  std::map<raft::Index, raft::Term> terms;  ///< the first entry of each term among them
  std::map<raft::Index, Subject> subjects;  ///< of those among them that have one

  /// Returns nullopt if the entry is not in [first, last].
  std::optional<raft::Term> term_of(raft::Index index) const;
  /// Whether replaying the entries on an empty database yields all of the member's data. That is
  /// not so if segments were purged, or if the database was restored or received from a leader.
  bool is_complete() const;
  /// Whether the committed entries after `older`, up to `newer`, are known to leave a bucket other
  /// than `key` as it is. The term of `newer` may be 0 if it is unknown.
  bool leaves_unchanged(schema::BucketId bucket, raft::Index older, raft::SnapshotMark newer) const;
};

/// Changes nothing. An unreadable WAL yields an empty result.
ReplayableWal replayable_wal(FileSystem& files, const std::string& wal_dir);
/// The same from the WAL's summary, with `synced` in place of the directory's sync record.
ReplayableWal replayable_wal(FileSystem& files, const std::string& wal_dir,
                             const WalSummary& summary,
                             const std::optional<wal::SyncRecord>& synced);

}  // namespace truss::recovery
