#pragma once

#include <atomic>
#include <cstdint>

#include "state/pending_revocations.h"
#include "state/promotion_failures.h"
#include "state/stall_record.h"
#include "truss/common/clock.h"
#include "truss/common/duration_counts.h"
#include "truss/raft/types.h"
#include "truss/server/apply_times.h"
#include "truss/snap/metrics.h"

namespace truss::server {

/// Where this member stands at any moment, written by its raft and apply threads, read by all.
struct LiveStatus {
  std::atomic<std::uint64_t> term{0};
  std::atomic<std::uint64_t> leader{0};     ///< node id, 0 for none
  std::atomic<std::uint64_t> committed{0};  ///< index
  std::atomic<std::uint64_t> applied{0};    ///< index
  /// The WAL has synced this entry, and a commit index that covers it. Assertions read it.
  std::atomic<std::uint64_t> synced_commit{0};
  std::atomic<bool> is_leader{false};
  std::atomic<bool> may_serve{false};  ///< see lost_data::Permissions
  /// An append has waited for the disk of the log for two election time-outs or more.
  std::atomic<bool> disk_dead{false};
  /// The open WAL segment is no longer in its directory, so a restart would lose every new entry.
  std::atomic<bool> wal_deleted{false};
  std::atomic<bool> disk_low{false};   ///< see DiskSpace
  std::atomic<bool> disk_full{false};  ///< see DiskSpace
  std::atomic<std::uint64_t> disk_free_bytes{0};
  std::atomic<std::uint64_t> disk_reserve_bytes{0};
  /// Entries from other members are dropped, for want of space; raft sends them again.
  std::atomic<bool> appends_paused{false};
  /// A snapshot is to be saved with the next entry, so that old log segments can go.
  std::atomic<bool> snapshot_wanted{false};
  /// This leader is the only member, and has applied every write that any member has acknowledged.
  /// Reads and lease renewals then need no read index.
  std::atomic<bool> alone{false};
  std::atomic<std::int64_t> leader_elected_at{0};  ///< MonoTime ticks; 0: never
  std::atomic<std::int64_t> ticked_at{0};          ///< MonoTime ticks; 0: never
  /// Since when ticks have come without a gap; MonoTime ticks.
  std::atomic<std::int64_t> awake_since{0};
  /// Until this time, an etcd leader that has been replaced can still confirm lease renewals.
  std::atomic<MonoTime> etcd_renews_until{};
  /// Until this time, a missing leader is due to a leadership transfer.
  std::atomic<MonoTime> transfer_until{};
  std::atomic<std::uint64_t> raft_queued_bytes{0};    ///< see Counters
  std::atomic<std::uint64_t> lost_commit_holders{0};  ///< see Counters
  /// The member drops the messages of a leader that conflicts with its committed entries.
  std::atomic<bool> has_conflicting_leader{false};
  StallRecord stalls;
  PendingRevocations revocations;

  std::atomic<std::uint64_t> leader_changes{0};
  std::atomic<std::uint64_t> unplanned_leader_changes{0};  ///< see Counters
  std::atomic<std::uint64_t> proposals_applied{0};
  std::atomic<std::uint64_t> proposals_failed{0};
  std::atomic<std::uint64_t> reads_failed{0};
  std::atomic<std::uint64_t> slow_reads{0};  ///< read index rounds asked again or timed out
  std::atomic<std::uint64_t> late_heartbeats{0};
  std::atomic<std::uint64_t> messages_lost{0};
  std::atomic<std::uint64_t> promotions{0};  ///< learners promoted while leading
  PromotionFailures promotion_failures;
  std::atomic<bool> applying_snapshot{false};
  std::atomic<std::uint64_t> slow_applies{0};
  std::atomic<std::uint64_t> leases_expired{0};
  std::atomic<std::uint64_t> wal_syncs{0};
  std::atomic<std::uint64_t> wal_bytes{0};
  DurationCounts wal_write_durations;
  DurationCounts wal_sync_durations;
  snap::SnapMetrics snap_metrics;
  ApplyTimes apply_times;

  raft::Index committed_index() const { return raft::Index(committed.load()); }
  raft::Index applied_index() const { return raft::Index(applied.load()); }
};

}  // namespace truss::server
