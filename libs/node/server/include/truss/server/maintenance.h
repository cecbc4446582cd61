#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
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
#include "truss/server/snapshot_reader.h"

namespace truss::snap {
class DbWatcher;
}

namespace truss::server {

/// Room on the disks of log and db.
enum class DiskSpace : std::uint8_t {
  kAmple,
  kLow,   ///< soon full
  kFull,  ///< only the reserve is left: this member refuses puts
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
  std::string storage_version;  ///< `3.6.0`; empty below 3.6 or until the db was written to
  schema::Downgrade downgrade;  ///< as the members agreed
  std::int64_t db_size_bytes = 0;
  std::int64_t db_in_use_bytes = 0;
  std::int64_t quota_bytes = 0;     ///< as in effect: default filled in, negative when off
  std::vector<std::string> errors;  ///< `etcdserver: no leader`, text forms of alarms
  DiskSpace disk_space = DiskSpace::kAmple;
  std::uint64_t disk_free_bytes = 0;  ///< beside the reserve; meaningful unless kAmple
};

/// How many keys a member has stored otherwise than most members; kNoNode: no majority agrees.
struct DivergingKeys {
  raft::NodeId member;
  std::uint64_t keys = 0;

  friend bool operator==(const DivergingKeys&, const DivergingKeys&) = default;
};

/// Counters for /metrics; all since start.
/// How often the log changed who is in the cluster, by what etcd's v2 store calls it.
struct MembershipWrites {
  std::uint64_t created = 0;
  std::uint64_t set = 0;
  std::uint64_t deleted = 0;
};

struct Counters {
  std::uint64_t proposals_committed = 0;
  std::uint64_t proposals_applied = 0;
  std::uint64_t proposals_pending = 0;
  std::uint64_t proposals_failed = 0;
  std::uint64_t leader_changes = 0;
  std::uint64_t read_indexes_failed = 0;
  std::uint64_t slow_applies = 0;
  std::uint64_t leases_expired = 0;
  std::uint64_t wal_syncs = 0;
  std::uint64_t wal_bytes_written = 0;
  std::uint64_t slow_read_indexes = 0;  ///< rounds without an answer in time
  std::uint64_t late_heartbeats = 0;    ///< sent more than an interval late
  std::uint64_t messages_lost = 0;      ///< of peers: too many waited for the raft thread
  std::uint64_t learners_promoted = 0;  ///< while leading
  MembershipWrites membership_writes;
  bool applying_snapshot = false;
  bool defragmenting = false;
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
  /// On the leader: of each member whose data could be compared, as of the last time.
  std::vector<DivergingKeys> diverging_keys;
};

/// What operators ask of one member. Thread: any.
class Maintenance {
 public:
  using HashKvCallback = absl::AnyInvocable<void(Result<mvcc::HashKv>)>;
  using HashCallback = absl::AnyInvocable<void(Result<std::uint32_t>)>;
  using RaftCallback = absl::AnyInvocable<void(const raft::Status&)>;

  virtual ~Maintenance() = default;

  virtual Status status() const = 0;
  virtual Counters counters() const = 0;
  /// What raft says of itself: why there is no leader, and on the leader how far each member is.
  /// Takes a turn of the raft loop, so that an answer also tells that it turns. After stop() there
  /// is none.
  virtual void raft_status(RaftCallback done) = 0;
  /// Ascending by member, then type.
  virtual std::vector<AlarmMember> alarms() const = 0;

  /// Makes the database file as small as its content. Reads and writes go on.
  virtual void defragment(DoneCallback done) = 0;
  /// CRC of the whole database but its consistent index.
  virtual void hash(HashCallback done) = 0;
  /// CRC of the history up to `revision` (0: current).
  virtual void hash_kv(std::int64_t revision, HashKvCallback done) = 0;
  /// A copy of everything applied before the call. Waits for a commit of the database.
  /// Thread: any but the server's own and those that must not block.
  virtual Result<std::unique_ptr<SnapshotReader>> open_snapshot() = 0;
};

}  // namespace truss::server
