#pragma once

#include <cstdint>
#include <vector>

#include "consensus/replication/snapshot_sends.h"
#include "state/this_member.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Decides how much of the log stays in memory for followers that lag, and drops the rest.
///
/// A database that this process found on disk may differ from what the log would produce. The log's
/// first entry is then dropped once it is applied, so that a new member receives the database.
///
/// Lives on: raft executor.
class LogRetention {
 public:
  /// `log` starts after the snapshot at index `snapshot`.
  LogRetention(const ThisMember& member, raft::MemoryStorage& log, raft::Index snapshot);

  /// The snapshots on their way to peers. The entries after them stay in memory.
  SnapshotSends& sends() { return sends_; }
  /// Replaces the log with a snapshot from the leader.
  void install(const raft::Snapshot& snapshot);
  /// A snapshot of this member is on disk. `conf` is the current membership.
  void record_saved(const raft::Snapshot& snapshot, const raft::ConfState& conf);
  /// Takes an in-memory snapshot if one is due. Returns whether it did.
  bool note_applied(const raft::RawNode& node, const raft::ConfState& conf, raft::Index applied);
  /// Drops a limited number of old entries. Call it on every tick and after a snapshot.
  void compact(const raft::RawNode& node, raft::Index applied);

 private:
  /// A member that receives a snapshot, or has just received one, and can continue from the log.
  struct Receiver {
    raft::NodeId id;
    raft::Index floor;  ///< it needs the entries after this one
    bool responds = false;
  };

  std::uint64_t max_bytes() const;
  std::vector<Receiver> receivers(const raft::RawNode& node) const;
  bool has_spare_memory();
  void shed_to_hard_limit(const raft::RawNode& node, raft::Index last);
  void warn_about_late_receivers(const raft::RawNode& node, std::uint64_t bytes_before);
  void warn_dropped(raft::NodeId peer, std::string_view reason, std::uint64_t bytes_before) const;
  void release_before(raft::Index snapshot, const raft::ConfState& conf);

  const ThisMember& member_;
  raft::MemoryStorage& log_;
  SnapshotSends sends_;
  raft::Index snapshot_;    ///< the index of the newest snapshot, on disk or in memory
  raft::Index compact_to_;  ///< the entries up to this one may be dropped
  bool must_drop_first_entry_;
  /// The receivers whose entries are no longer protected, until they catch up or lose them.
  std::vector<Receiver> late_;
  std::uint64_t checked_bytes_ = 0;  ///< the log's size at the last has_spare_memory()
};

}  // namespace truss::server
