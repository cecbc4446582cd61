#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "truss/common/executor.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/wal.h"

namespace truss::wal {

/// Tracks what the WAL's writer appends, and maintains the sync record, a file that says how far
/// the WAL was synced. Errors are ignored, because an outdated record is still true. The file also
/// holds a "resume point", from which a start can read the WAL. Executor: the WAL's.
class SyncRecorder {
 public:
  /// Starts writing the record. `background` syncs it, and may be null.
  void start(FileSystem& fs, const std::string& dir, const Identity& identity,
             Executor* background);
  void stop();
  bool started() const { return fs_ != nullptr; }

  /// The log restarts after `mark`.
  void reset(raft::SnapshotMark mark);
  void appended(const raft::HardState& state, std::span<const raft::Entry> entries);
  void snapshot_saved(raft::SnapshotMark mark);
  /// Everything that was appended is on disk, and ends at `end`.
  void synced(Position end, const raft::HardState& state);

  /// Offers a synced position for store_resume_point(). Positions must come in log order.
  void offer(const ResumePoint& point);
  /// Stores the last offered point from which the WAL can be replayed after `snapshot`.
  void store_resume_point(raft::Index snapshot);
  /// See Wal::forget_resume_point().
  void forget_resume_point();

 private:
  void inherit_terms(LogTerms previous);

  FileSystem* fs_ = nullptr;  ///< null unless started
  std::string path_;
  Executor* background_ = nullptr;
  std::shared_ptr<File> file_;
  SyncRecord record_;
  /// A leader's snapshot, which replaces the log once a hard state commits it.
  std::optional<raft::SnapshotMark> received_;
  std::string bytes_;
  std::vector<ResumePoint> points_;
  bool resumable_ = true;
};

}  // namespace truss::wal
