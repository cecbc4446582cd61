#pragma once

#include <atomic>
#include <cstdint>

#include "consensus/gauges.h"
#include "consensus/unsynced_appends.h"
#include "members/this_member.h"
#include "truss/common/executor.h"
#include "truss/mvcc/metrics.h"

namespace truss::server {

/// Measures this member's disks, CPU and apply backlog on each raft tick, and reports them to
/// Health. It never waits for a disk, and it wakes no thread while the member is healthy.
///
/// Load is not a fault. A delay counts only if the work that was done meanwhile cannot explain it.
/// Health still learns its length, because the peers compare their own delays with it.
///
/// Lives on: raft thread.
class FaultDetector {
 public:
  /// The database, as far as the detector observes it.
  struct Database {
    Executor& executor;
    const mvcc::BackendMetrics& metrics;
  };
  /// What the raft loop knows at a tick.
  struct Sample {
    Duration lateness;  ///< of this tick
    const UnsyncedAppends& unsynced;
    raft::Index cluster_commit;  ///< the commit index that the leader last mentioned
    bool hears_leader;           ///< also true on the leader itself
    bool sends_snapshot = false;
  };

  FaultDetector(ThisMember& member, Database database);

  void tick(const Sample& sample);

  bool wal_is_hung() const { return wal_.is_hung(); }
  /// For how long this member has lacked committed entries that the network should have brought.
  Ticks missing_entries_for() const { return entries_missing_ ? apply_.age() : 0; }
  /// Whether this member has recently stored more than a modest machine could. See time_to_store().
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
  Duration load_{};  ///< how long a modest machine would still need for the entries written so far

  Duration time_lost_{};  ///< the excess of time without CPU over time with it
  MonoTime stalls_clients_until_{};

  StallGauge wal_;
  StallGauge backend_;
  std::uint64_t commits_ = 0;
  raft::Index probed_;  ///< the applied index at the last commit or probe
  Ticks without_commit_ = 0;
  std::uint64_t probes_sent_ = 0;
  std::atomic<std::uint64_t> probes_run_{0};

  LagGauge apply_;
  LagGauge next_entry_;     ///< the wait for any entry to be applied
  Duration apply_time_{};   ///< the total time in applies when the backlog began
  bool caught_up_ = false;  ///< at least once since the start
  bool entries_missing_ = false;
};

}  // namespace truss::server
