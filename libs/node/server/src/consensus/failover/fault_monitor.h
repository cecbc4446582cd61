#pragma once

#include <map>
#include <optional>

#include "consensus/context/raft_context.h"
#include "consensus/failover/fault_detector.h"
#include "consensus/failover/faulty_leader.h"
#include "consensus/failover/link_watch.h"
#include "consensus/lost_data/lost_data_machine.h"

namespace truss::server {

/// Feeds raft's ticks and messages to the detectors of faults, and keeps a member with a fault from
/// leading. It never changes or holds a message. See docs/decisions/0025-slow-members.md.
/// Executor: raft.
class FaultMonitor {
 public:
  /// `may` holds the current permissions of the LostDataGuard.
  FaultMonitor(RaftContext& raft, FaultDetector::Database database,
               const lost_data::Permissions& may);

  /// `lateness` is how long after its scheduled time the tick runs.
  void tick(MonoTime now, Duration lateness, const UnsyncedAppends& unsynced, bool sends_snapshot);
  /// Call this with each inbound message before raft sees it.
  void observe(const raft::Message& message);
  void record_leader_contact() { leader_silent_for_ = 0; }
  /// Counts a heartbeat to `peer` that leaves more than an interval late, and returns the time
  /// since the previous one. Returns nullopt for a punctual heartbeat.
  std::optional<Duration> record_sent_heartbeat(raft::NodeId peer);
  void forget_sent_heartbeats() { heartbeats_.clear(); }
  /// Keeps a member that is about to stop from campaigning.
  void record_stop() {
    is_stopping_ = true;
    restrict_campaigns();
  }
  bool wal_is_hung() const { return detector_.wal_is_hung(); }

 private:
  void restrict_campaigns();
  void step_down_if_isolated();
  void record_tick(MonoTime now);

  RaftContext& raft_;
  const lost_data::Permissions& may_;
  FaultDetector detector_;
  LinkWatch links_;
  FaultyLeaderTransfer transfer_;
  bool is_stopping_ = false;
  Ticks leader_silent_for_ = 0;
  Ticks leads_isolated_for_ = 0;
  raft::Index cluster_commit_;                   // the commit index that the leader last reported
  std::map<raft::NodeId, MonoTime> heartbeats_;  // the last heartbeat to each peer
};

}  // namespace truss::server
