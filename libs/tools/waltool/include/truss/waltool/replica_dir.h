#pragma once

#include <string>
#include <vector>

#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"

/// Reads the directory of a replica::Replica, which holds WAL segments and `.snap` files but no
/// database. These functions take no lock and write nothing. Thread: one that may block.
namespace truss::waltool {

inline constexpr const char* kReplicaDirectory =
    "the directory of a truss::replica::Node or Replica";
inline constexpr const char* kReplicaRemedy =
    "put the files back, or replace this node with one that has a new ID";

/// Whether `dir` has an application's `.snap` files next to its WAL. Without `.snap` files, it must
/// have Truss's sync record, and entries that are not etcd's requests.
bool is_replica_dir(FileSystem& fs, const std::string& dir);

/// What Replica::open() would do, given the node's own IDs and no `raft.applied`.
struct ReplicaStart {
  /// Returns the index of the newest intact `.snap` file, or 0.
  raft::Index snapshot() const {
    return intact_snaps.empty() ? raft::Index() : intact_snaps.front().index;
  }

  std::string refusal{};                           ///< why it would fail; empty if it would succeed
  std::vector<raft::SnapshotMark> intact_snaps{};  ///< newest first
  std::vector<std::string> corrupt_snaps{};  ///< one line for each `.snap` file that is corrupt
};

/// Holds the newest snapshot or the entries after it in memory. Errors: I/O.
Result<ReplicaStart> forecast_replica(FileSystem& fs, const std::string& dir);

}  // namespace truss::waltool
