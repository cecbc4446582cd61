#pragma once

#include <atomic>
#include <cstdint>

#include "consensus/failover/gauges.h"
#include "consensus/replication/unsynced_appends.h"
#include "state/this_member.h"
#include "truss/common/executor.h"
#include "truss/mvcc/metrics.h"

namespace truss::server {

/// Detects that this member is too slow to do its work, and reports that to Health on each raft
/// tick. The health policy then decides whether leadership and clients move to other members. See
/// docs/decisions/0025-slow-members.md.
///
/// States: each of these four faults is reported as healthy, degraded or failing.
/// - kCpuStarved: ticks keep running late. The fault is failing while the pauses stall clients.
/// - kSlowWal: syncs of the WAL are slow. The fault is failing if a sync hangs, or if the unsynced
///   entries also exceed their limit.
/// - kSlowDatabase: the backend executor is blocked. The fault is at most degraded, because clients
///   do not wait for database commits.
/// - kApplyBacklog: committed entries stay unapplied for too long. The fault is healthy or failing.
///
/// Invariants:
/// - Load is not a fault. A delay counts only if the work that was done meanwhile cannot explain
///   it, or if a backlog lasts for a whole request timeout. Health learns the length of the delay
///   in any case, because the peers compare their own delays with it.
/// - Disk delays and backlogs are counted in ticks, so a suspension of the process is not mistaken
///   for a slow disk.
/// - The detector never waits for a disk. It reads counters, and if a database commit is overdue,
///   it posts an empty task to the backend executor.
///
/// Executor: raft.
class FaultDetector {
 public:
  /// The backend's executor and metrics, from which the detector infers a slow database.
  struct Database {
    Executor& executor;
    const mvcc::BackendMetrics& metrics;
  };
  /// What the raft loop knows at a tick.
  struct Sample {
    Duration lateness;  ///< how long after its scheduled time this tick runs
    const UnsyncedAppends& unsynced;
    raft::Index cluster_commit;  ///< the commit index that the leader last reported
    bool hears_leader;           ///< the leader has sent a message recently, or is this member
    bool sends_snapshot = false;
  };

  FaultDetector(ThisMember& member, Database database);

  void tick(const Sample& sample);

  bool wal_is_hung() const { return wal_.is_hung(); }
  /// Returns for how long this member has lacked committed entries that the leader should have sent
  /// it.
  Ticks missing_entries_for() const { return entries_missing_ ? apply_.age() : 0; }
  /// Whether the WAL has recently grown faster than a slow but healthy machine can store it. See
  /// time_to_store().
  bool is_loaded() const { return load_ > Duration{}; }

 private:
  void measure_load(Duration elapsed);
  void check_cpu(Duration lateness, Duration elapsed);
  void check_wal(const UnsyncedAppends& unsynced);
  void check_database(bool sends_snapshot);
  void probe_database(bool sends_snapshot);
  void check_backlog(const Sample& sample);
  bool is_working_off(Ticks age);

  ThisMember& member_;
  const Database database_;
  const Duration tick_;
  const Ticks election_ticks_;

  MonoTime last_tick_{};
  std::uint64_t wal_bytes_ = 0;
  Duration load_{};  ///< the time that a slow but healthy machine would need to catch up

  Duration time_lost_{};  ///< grows with each late tick, and shrinks with each punctual one
  MonoTime stalls_clients_until_{};

  StallGauge wal_;
  StallGauge backend_;
  std::uint64_t commits_ = 0;
  raft::Index probed_;  ///< the applied index at the last commit or empty task
  Ticks without_commit_ = 0;
  std::uint64_t empty_tasks_posted_ = 0;
  std::atomic<std::uint64_t> empty_tasks_run_{0};

  LagGauge apply_;                ///< how long the applied index takes to reach the commit index
  LagGauge next_entry_;           ///< how long the next entry takes to be applied
  Duration apply_time_{};         ///< the total time spent applying entries when the backlog began
  bool caught_up_ = false;        ///< the member has caught up at least once since it started
  bool entries_missing_ = false;  ///< the backlog is due to entries that have not arrived
};

}  // namespace truss::server
