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

/// Schedules a member's background maintenance, and owns the classes that carry it out. The jobs
/// publish the member's name and client URLs, set the cluster version, revoke expired leases, time
/// out requests, compare data with the peers, compact the key history, and purge old files.
///
/// States: start() begins to publish the member, and schedules the periodic jobs. Once the member
/// is published, Dependencies::published is notified, which makes the server ready. No periodic job
/// runs after ThisMember::stopping is set.
///
/// Invariants:
/// - A job changes replicated state only by proposing an entry, as a client does.
/// - Only the leader proposes automatic compactions, and only one at a time.
/// - The periodic purge deletes no WAL segment until the index of the previous database commit is
///   known and the database is verified, because a repair may need the segment.
///
/// Executor: upkeep. Files are deleted on Dependencies::purge_executor, so a slow disk does not
/// delay timeouts or leases. The public functions may be called from any thread.
class Upkeep final : public ApplyLoop::Listener {
 public:
  struct Dependencies {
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
    Isolation& isolation;
    const Snapshots& snapshots;
    lease::Lessor& lessor;
    mvcc::Backend& backend;
    mvcc::Store& store;
    Notification& published;  ///< notified when this member's name and client URLs are published
  };
  explicit Upkeep(Dependencies dependencies);

  void start();
  /// Checks the cluster version, because this member has become the leader.
  void leads() override;
  void snapshot_installed() override;
  void out_of_space() override;
  /// See Server::on_leader_lost().
  void on_leader_lost(std::function<void()> lost) {
    executor_.post([this, lost = std::move(lost)]() mutable { leader_lost_ = std::move(lost); });
  }
  /// Returns the keys on which members are known to differ, for Counters. Thread: any.
  std::vector<DivergingKeys> diverging_keys() const { return divergence_.diverging_keys(); }

 private:
  /// Runs `job` at each multiple of `period` after start(), or `advance` earlier than that.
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

  const Dependencies p_;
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
  std::deque<std::int64_t> revisions_;  // samples for periodic compaction, the oldest first
  std::int64_t due_compaction_ = 0;     ///< the revision to compact to, or 0
  bool compacting_ = false;
  MonoTime started_;
};

}  // namespace truss::server
