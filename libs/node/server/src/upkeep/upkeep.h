#pragma once

#include <deque>
#include <functional>
#include <string>

#include "apply/apply_loop.h"
#include "requests/notification.h"
#include "serve/lease_requests.h"
#include "upkeep/corruption_monitor.h"
#include "upkeep/divergence_monitor.h"
#include "upkeep/lease_clock.h"
#include "upkeep/peer_url_check.h"
#include "upkeep/publisher.h"
#include "upkeep/purger.h"
#include "upkeep/version_monitor.h"

namespace truss::server {

/// A member's background maintenance: it publishes the member's name and client URLs, sets the
/// cluster version, revokes expired leases, times out requests, compacts, and purges old files.
/// Every change of state goes through the log, like a client's request.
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
    mvcc::Backend& backend;
    mvcc::Store& store;
    Notification& published;  ///< notified when this member's name and client URLs are published
  };
  explicit Upkeep(Parts parts);

  void start();
  /// Checks the cluster version, because this member has become the leader.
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
  void every(Duration period, std::function<void()> job, Duration advance = {});
  void published();
  void check_version();
  void check_peer_urls();
  /// Skips most of the first election timeout once two peers are connected.
  void advance_election(int tries);
  void watch_leader();
  void expire_requests();
  void purge();
  bool database_may_need_wal();
  void start_auto_compaction();
  void compact_by_age(std::size_t samples);
  void compact_by_count();
  void compact_to(std::int64_t revision);
  void compact_if_due();

  const Parts p_;
  ThisMember& member_;
  Executor& executor_;
  Publisher publisher_;
  VersionMonitor versions_;
  DivergenceMonitor divergence_;
  CorruptionMonitor corruption_;
  LeaseClock lease_clock_;
  PeerUrlCheck peer_urls_;
  Purger purger_;
  std::uint64_t next_purge_at_wal_bytes_ = 0;  ///< The first purge is due at the start.
  bool published_ = false;
  int checks_without_leader_ = 0;
  std::function<void()> leader_lost_;
  std::deque<std::int64_t> revisions_;  // sampled, oldest first
  std::int64_t due_compaction_ = 0;     ///< a revision
  bool compacting_ = false;
  MonoTime started_;
};

}  // namespace truss::server
