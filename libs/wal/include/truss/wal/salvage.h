#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/wal/summary.h"
#include "truss/wal/wal.h"

/// Reading what is left of a corrupt WAL, and replacing that WAL with an intact one.
/// Thread: any, while no writer has the WAL open.
namespace truss::wal {

/// rewrite() appends this to the names of the segments that it keeps.
inline constexpr const char* kCorruptSuffix = ".corrupt";

struct Salvage {
  /// The term of an entry that the log had, if the remains prove it.
  std::optional<raft::Term> term_at(raft::Index index) const;

  /// Describes the first corruption. Empty if the WAL is intact or only has a torn write.
  std::string corruption;
  std::optional<Identity> identity;
  std::optional<SyncRecord> record;  ///< the sync record, if it belongs to this WAL
  raft::HardState state;
  /// Entries in ascending order, with gaps. An entry is left out if a lost record may have replaced
  /// it, so all of them were part of the log at its last sync.
  std::vector<raft::Entry> entries;
  raft::SnapshotMark last;  ///< the end of the log before it was corrupted
  /// False if the WAL may have had a later entry, term or vote than `last` and `state`.
  bool end_known = true;
  std::vector<raft::SnapshotMark> snapshots;  ///< of the snapshot records
  std::vector<SegmentName> corrupt_segments;
};

/// Returns what the verified records of `log` and the sync record prove, also beyond corrupt and
/// unreadable blocks. `log` must have been read with ScanOptions::salvage_from. Does no I/O.
Salvage salvage(const LogSummary& log, std::optional<SyncRecord> record);

/// Whether a WAL that was read without an error may lack something that `record` describes.
bool may_lack(const ReadResult& log, const SyncRecord& record);

/// The contents of a new WAL.
struct Rewrite {
  Identity identity;
  SnapshotRecord snapshot;
  std::span<const raft::Entry> entries;  ///< consecutive, after the snapshot
  raft::HardState state;
};

/// Replaces all segments with one new segment. The segments in `keep` get the suffix `.corrupt`,
/// and take the place of those that an earlier call has kept.
/// Errors: kUnavailable if the WAL is in use; I/O.
/// Durability: the new WAL is on disk. After a crash, call finish_rewrite(), which leaves either
/// the old WAL or the new one.
Result<> rewrite(FileSystem& fs, const std::string& dir, const Rewrite& contents,
                 std::span<const SegmentName> keep);

/// Sets aside the old segments that an interrupted rewrite() has left. Returns true if there were
/// any. Errors: I/O.
Result<bool> finish_rewrite(FileSystem& fs, const std::string& dir);

}  // namespace truss::wal
