#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"
#include "truss/snap/metrics.h"

namespace truss::snap {

/// Reads the `.snap` file of `mark` in `dir`. A corrupt file stays in place.
/// *Errors:* kCorruption; kNotFound; I/O.
Result<raft::Snapshot> read_snap_file(FileSystem& fs, const std::string& dir,
                                      raft::SnapshotMark mark);

/// The `member/snap` directory: saves, chooses and ages `.snap` and `.snap.db` files.
///
/// *Lives on:* WAL thread. *Source:* etcd snap/snapshotter.go, snap/db.go.
class Snapshotter {
 public:
  /// `dir` must exist.
  Snapshotter(FileSystem& fs, Logger& log, std::string dir);
  /// Counts into `metrics` from now on. Both outlive this.
  void measure(Clock& clock, SnapMetrics& metrics) {
    clock_ = &clock;
    metrics_ = &metrics;
  }

  /// Writes the snapshot's `.snap` file. An empty snapshot is nothing. A full disk leaves no file.
  /// *Durability:* file and name are on disk (etcd leaves the name to chance).
  Result<> save(const raft::Snapshot& snapshot);

  /// The newest readable snapshot. A bad file is renamed to `NAME.snap.broken` and the next older
  /// one is tried. The WAL may not have recorded it, so a restart must use load_recorded().
  /// *Errors:* kNotFound if there is none; I/O.
  Result<raft::Snapshot> load_newest();

  /// Returns the newest intact snapshot among `marks`, which come from wal::valid_snapshots(), or
  /// an empty snapshot if there is none. Changes no file. *Errors:* I/O.
  Result<raft::Snapshot> load_recorded(std::vector<raft::SnapshotMark> marks);

  /// Marks of all `.snap` files by name, newest first.
  Result<std::vector<raft::SnapshotMark>> list();

  /// Deletes what a broken-off run leaves: `tmp*` (half-received) and `db.tmp*`
  /// (half-defragmented).
  Result<> remove_orphans();
  /// Deletes `.snap.db` files below `index`.
  Result<> release_databases(raft::Index index);
  /// Deletes the oldest `.snap` files beyond `max_files`, and likewise `.snap.db`; 0 keeps all. The
  /// newest `.snap` at or below `older_root`, the consistent index of the older of the db's two
  /// roots, stays: a member that falls back to that root replays from there.
  /// A `.snap.db` above `older_root` stays too. Returns the names removed.
  Result<std::vector<std::string>> purge(std::uint32_t max_files, raft::Index older_root);

 private:
  Result<> write_file(const std::string& path, ByteView bytes);
  ScopedTime timed(DurationCounts SnapMetrics::*counts) const;
  void set_aside(const std::string& name, const Error& why);

  FileSystem& fs_;
  Logger& log_;
  std::string dir_;
  Clock* clock_ = nullptr;  // with metrics_
  SnapMetrics* metrics_ = nullptr;
};

}  // namespace truss::snap
