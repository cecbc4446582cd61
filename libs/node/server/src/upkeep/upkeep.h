#pragma once

#include <deque>
#include <functional>
#include <string>

#include "apply/apply_loop.h"
#include "requests/notification.h"
#include "serve/lease_requests.h"
#include "upkeep/compaction_monitor.h"
#include "upkeep/corruption_monitor.h"
#include "upkeep/divergence_monitor.h"
#include "upkeep/lease_clock.h"
#include "upkeep/publisher.h"
#include "upkeep/purger.h"
#include "upkeep/version_monitor.h"

namespace truss::server {

/// What a member does by itself, from time to time: publishes its name and client URLs, agrees on
/// the cluster version, revokes expired leases, fails requests that took too long, compacts,
/// purges. Everything that changes state goes through the log like any client's request.
///
/// Lives on: upkeep executor; start() and the functions of the Listener may be called from any
/// thread.
class Upkeep final : public ApplyLoop::Listener {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;
    Executor& purge_executor;
    Waiters& waiters;
    RaftLoop& raft;
    Proposer& proposer;
    LeaseRequests& leases;
    DowngradeRequests& downgrades;
    MaintenanceRequests& maintenance;
    SlotRequests& slots;
    const Snapshots& snapshots;
    lease::Lessor& lessor;
    mvcc::Store& store;
    Notification& published;  ///< the cluster knows this member's name and client URLs
  };
  explicit Upkeep(Parts parts);

  void start();
  /// Time to look after the cluster version.
  void leads() override;
  void snapshot_installed() override;
  void out_of_space() override;
  /// See Server::on_leader_lost().
  void on_leader_lost(std::function<void()> lost) {
    executor_.post([this, lost = std::move(lost)]() mutable { leader_lost_ = std::move(lost); });
  }
  /// See Counters. Thread: any.
  std::vector<DivergingKeys> diverging_keys() const { return divergence_.diverging_keys(); }

 private:
  /// Runs `job` every `period`, first after one period.
  void every(Duration period, std::function<void()> job);
  void published();
  void check_version();
  /// Skips most of the first election time-out once two peers are there.
  void advance_election(int tries);
  void watch_leader();
  void expire_requests();
  void start_auto_compaction();
  void compact_by_age(std::size_t samples);
  void compact_by_count();
  void compact_to(std::int64_t revision);

  const Parts p_;
  ThisMember& member_;
  Executor& executor_;
  Publisher publisher_;
  VersionMonitor versions_;
  DivergenceMonitor divergence_;
  CorruptionMonitor corruption_;
  CompactionMonitor compactions_;
  LeaseClock lease_clock_;
  Purger purger_;
  bool published_ = false;
  int looks_without_leader_ = 0;
  std::function<void()> leader_lost_;
  std::deque<std::int64_t> revisions_;  // sampled, oldest first
  std::int64_t compacted_to_ = 0;
};

}  // namespace truss::server
