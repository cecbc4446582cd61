#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/duration_counts.h"
#include "truss/mvcc/store.h"
#include "truss/raft/status.h"
#include "truss/raft/types.h"
#include "truss/schema/membership.h"
#include "truss/server/apply_times.h"
#include "truss/server/callbacks.h"
#include "truss/server/serving.h"
#include "truss/server/snapshot_reader.h"

namespace truss::snap {
class DbWatcher;
}

namespace truss::server {

/// How much space is left on the disks that hold the WAL and the database.
enum class DiskSpace : std::uint8_t {
  kAmple,
  kLow,   ///< the disk is nearly full
  kFull,  ///< only the reserve is left, so this member rejects puts
};

/// The member at one moment, for Status RPCs, /health and metrics.
struct Status {
  raft::NodeId leader;  ///< raft::kNoNode when there is none
  raft::Term term;
  raft::Index committed;
  raft::Index applied;
  bool is_leader = false;
  bool is_learner = false;
  std::string version;          ///< of this server, `3.4.23`
  std::string cluster_version;  ///< `3.4.0`; empty until decided
  std::string storage_version;  ///< `3.6.0`; empty below level 3.6 or before the first write
  schema::Downgrade downgrade;  ///< the replicated downgrade state
  std::int64_t db_size_bytes = 0;
  std::int64_t db_in_use_bytes = 0;
  std::int64_t quota_bytes = 0;     ///< the effective quota; negative if disabled
  std::vector<std::string> errors;  ///< `etcdserver: no leader`, text forms of alarms
  DiskSpace disk_space = DiskSpace::kAmple;
  std::uint64_t disk_free_bytes = 0;  ///< excluding the reserve
  std::uint64_t disk_reserve_bytes = 0;
  ServingStatus serving;
  bool is_transferring = false;  ///< there is no leader because a successor is being elected
};

/// The number of keys on which a member differs from the majority. `member` is kNoNode for keys on
/// which no majority agrees.
struct DivergingKeys {
  raft::NodeId member;
  std::uint64_t keys = 0;

  friend bool operator==(const DivergingKeys&, const DivergingKeys&) = default;
};

/// Values for /metrics. Counts are totals since the member started.
struct Counters {
  std::uint64_t proposals_committed = 0;
  std::uint64_t proposals_applied = 0;
  std::uint64_t proposals_pending = 0;
  std::uint64_t proposals_failed = 0;
  std::uint64_t leader_changes = 0;
  /// The changes after a leader was lost. Transfers and the first leader are not among them.
  std::uint64_t unplanned_leader_changes = 0;
  std::uint64_t read_indexes_failed = 0;
  std::uint64_t slow_applies = 0;
  std::uint64_t leases_expired = 0;
  std::uint64_t wal_syncs = 0;
  std::uint64_t wal_bytes_written = 0;
  std::uint64_t slow_read_indexes = 0;  ///< read-index rounds that got no response in time
  std::uint64_t late_heartbeats = 0;    ///< sent more than an interval late
  std::uint64_t messages_lost = 0;      ///< peer messages dropped because the raft queue was full
  std::uint64_t learners_promoted = 0;  ///< promotions made while this member was the leader
  std::uint64_t raft_queued_bytes = 0;  ///< the raft log in memory, synced or not
  /// Promotions that failed while this member was the leader, by the text of their error.
  std::map<std::string, std::uint64_t> promotion_failures;
  MembershipWrites membership_writes;
  bool applying_snapshot = false;
  bool defragmenting = false;
  std::uint64_t db_corrupt_pages = 0;
  std::uint64_t db_scrub_bytes = 0;
  std::uint64_t db_scrub_passes = 0;
  std::uint64_t open_read_transactions = 0;
  std::uint64_t auth_revision = 0;
  DurationCounts::Sample wal_write_durations;
  DurationCounts::Sample wal_sync_durations;
  DurationCounts::Sample backend_commit_durations;
  DurationCounts::Sample backend_rebalance_durations;
  DurationCounts::Sample backend_spill_durations;
  DurationCounts::Sample backend_write_durations;
  DurationCounts::Sample backend_defragment_durations;
  DurationCounts::Sample backend_snapshot_durations;
  DurationCounts::Sample backend_hash_durations;
  DurationCounts::Sample snap_encoding_durations;
  DurationCounts::Sample snap_sync_durations;
  DurationCounts::Sample snap_save_durations;
  const ApplyTimes* apply_times = nullptr;  ///< lives as long as the server
  /// On the leader, the latest result for each member whose data could be compared.
  std::vector<DivergingKeys> diverging_keys;
  /// The members that are known to hold committed writes which the cluster has lost.
  std::uint64_t lost_commit_holders = 0;
  std::uint64_t database_repairs = 0;
  std::uint64_t wal_repairs = 0;
  std::uint64_t repair_fetched_bytes = 0;
  /// The time of the last repair, even if an earlier process made it. 0 if there was none.
  std::int64_t last_repair_unix_seconds = 0;
};

/// Status and maintenance operations of one member. Thread: any.
class Maintenance {
 public:
  using HashKvCallback = absl::AnyInvocable<void(Result<mvcc::HashKv>)>;
  using HashCallback = absl::AnyInvocable<void(Result<std::uint32_t>)>;
  using RaftCallback = absl::AnyInvocable<void(const raft::Status&)>;

  virtual ~Maintenance() = default;

  virtual Status status() const = 0;
  virtual Counters counters() const = 0;
  /// Reports raft's status: why there is no leader and, on the leader, each member's progress. The
  /// callback runs on the raft loop, so a response also proves that the loop is alive. It is never
  /// called after stop().
  virtual void raft_status(RaftCallback done) = 0;
  /// Returns the active alarms, sorted by member and then by type.
  virtual std::vector<AlarmMember> alarms() const = 0;

  /// Shrinks the database file to the size of its content. Reads and writes continue meanwhile.
  virtual void defragment(DoneCallback done) = 0;
  /// Computes the CRC of the whole database, excluding its consistent index.
  virtual void hash(HashCallback done) = 0;
  /// CRC of the history up to `revision` (0: current).
  virtual void hash_kv(std::int64_t revision, HashKvCallback done) = 0;
  /// Opens a snapshot of everything applied before the call. Blocks until the database commits, so
  /// it must not be called on a server thread or on any other thread that must not block.
  virtual Result<std::unique_ptr<SnapshotReader>> open_snapshot() = 0;
};

}  // namespace truss::server
