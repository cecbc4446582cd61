#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "requests/notification.h"
#include "space/disk_alarm.h"
#include "space/quota_compactor.h"
#include "space/smaller_database.h"
#include "space/space_plan.h"
#include "space/space_reclaimer.h"

namespace truss::server {

/// Measures the member's disks, keeps their reserves allocated, and gives the DiskAdmission its
/// budget. It measures twice a second while the member is idle, and more often while entries
/// arrive.
///
/// Invariant: the state of the disks affects only what enters the log and when, never how an entry
/// is applied.
/// Lives on: its own executor, because a disk may hang.
class SpaceMonitor {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    Executor& purge_executor;
    RaftLoop& raft;
    StateMachine& machine;
    Proposer& proposer;
    PeerRpcService& peer_rpc;
    const Alarms& alarms;
    Quota& quota;
    mvcc::Backend& backend;
    mvcc::Store& store;
    Notification& ready;  ///< notified when the member begins to serve clients
  };
  /// Whether the configuration gives the monitor anything to do.
  static bool is_needed(const ThisMember& member);
  /// Fits the WAL's segment size to its volume, and turns the reserve on. It must be called before
  /// the data directory is opened, and it changes no file.
  static void prepare(Config& config, const Environment& environment);

  /// Gives the gate its first budget, so it must run before the raft loop gets any work.
  explicit SpaceMonitor(Dependencies dependencies);

  /// Thread: any.
  void start();

 private:
  std::optional<SpacePlan> measure() const;
  DiskAdmission::Allowance allowance(const SpacePlan& plan, raft::Index stored,
                                     raft::Index applied);
  void poll();
  /// Returns whether the next measurement should come soon.
  bool manage_disks();
  void hold_reserves(const SpacePlan& plan);
  void publish(const SpacePlan& plan, const DiskAdmission::Activity& activity);
  void log_change(const SpacePlan& plan, bool improved);
  void report_waiting(const DiskUsage& usage, const std::string& dir);
  void record_paused(bool paused);
  void review_cluster();

  const Dependencies p_;
  ThisMember& member_;
  LiveStatus& status_;
  DiskAdmission& gate_;
  DiskAlarm alarm_;
  SpaceReclaimer reclaimer_;
  SmallerDatabase smaller_database_;
  QuotaCompactor quota_compactor_;
  TimerId timer_ = TimerId::kNone;
  std::atomic<bool> ready_{false};
  std::optional<MonoTime> waiting_since_;  ///< since when a write has been waiting for space
  bool waiting_reported_ = false;
  MonoTime next_review_;
  std::uint64_t reviewed_leader_ = 0;
  raft::Index polled_;   ///< the applied index at the previous poll
  raft::Index flushed_;  ///< the applied index at the last commit that this monitor asked for
};

}  // namespace truss::server
