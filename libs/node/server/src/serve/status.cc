#include "serve/maintenance_requests.h"
#include "truss/server/errors.h"

/// Collects the member's current status and metric counters.
namespace truss::server {
namespace {

void count_backend(mvcc::Backend& backend, Counters& c) {
  const mvcc::BackendMetrics& m = backend.metrics();
  c.defragmenting = m.defragmenting;
  c.db_corrupt_pages = m.corrupt_pages;
  c.db_scrub_bytes = m.scrub_bytes;
  c.db_scrub_passes = m.scrub_passes;
  c.open_read_transactions = backend.stats().open_readers;
  c.backend_commit_durations = m.commits.sample();
  c.backend_rebalance_durations = m.commit_phases.rebalance.sample();
  c.backend_spill_durations = m.commit_phases.spill.sample();
  c.backend_write_durations = m.commit_phases.write.sample();
  c.backend_defragment_durations = m.defragmentations.sample();
  c.backend_snapshot_durations = m.snapshots.sample();
  c.backend_hash_durations = m.hashes.sample();
}

}  // namespace

/// Before 3.6, a database stores no version. A database that a member of 3.5 or later has written
/// to contains a term and is reported as 3.5. Source: storage/schema.DetectSchemaVersion.
std::string MaintenanceRequests::storage_version() const {
  if (member_.level < CompatLevel::k36) return {};
  const std::string agreed = member_.membership.version();
  const auto version = parse_version(agreed);
  if (version && *version >= Version{3, 6, 0}) return agreed;
  return member_.status.applied > 0 ? cluster_version_of(CompatLevel::k35) : std::string();
}

Status MaintenanceRequests::status() const {
  Status s;
  s.leader = raft::NodeId(member_.status.leader.load());
  s.is_transferring =
      s.leader == raft::kNoNode && member_.clock().now() < member_.status.transfer_until.load();
  s.term = raft::Term(member_.status.term.load());
  s.committed = member_.status.committed_index();
  s.applied = member_.status.applied_index();
  s.is_leader = member_.status.is_leader;
  const auto members = member_.members();  // Keeps the list alive if the membership changes.
  for (const Member& member : *members) {
    if (member.id == member_.id) s.is_learner = member.is_learner;
  }
  s.version = server_version(member_.level);
  s.cluster_version = member_.membership.version();
  s.storage_version = storage_version();
  s.downgrade = member_.membership.downgrade();
  s.db_size_bytes = static_cast<std::int64_t>(p_.backend.size_bytes());
  s.db_in_use_bytes = static_cast<std::int64_t>(p_.backend.in_use_bytes());
  s.quota_bytes = p_.quota.limit_bytes();
  if (s.leader == raft::kNoNode) s.errors.push_back(errors::no_leader().message);
  if (member_.status.disk_dead) s.errors.push_back(errors::disk_dead().message);
  if (member_.status.wal_deleted) s.errors.push_back(errors::wal_deleted().message);
  s.disk_free_bytes = member_.status.disk_free_bytes;
  s.disk_reserve_bytes = member_.status.disk_reserve_bytes;
  s.serving = member_.health.status();
  if (member_.status.disk_low) s.disk_space = DiskSpace::kLow;
  if (member_.status.disk_full) {
    s.disk_space = DiskSpace::kFull;
    s.errors.emplace_back("etcdserver: the disk is full");
  }
  if (s.serving.state == ServingState::kNotServing) {
    s.errors.push_back("etcdserver: not serving clients: " + describe(s.serving));
  }
  for (const AlarmMember& alarm : p_.alarms.list()) {
    std::string& text = s.errors.emplace_back(alarm_text(alarm));
    if (p_.member.level >= CompatLevel::k37 && text.ends_with(' ')) text.pop_back();
  }
  return s;
}

Counters MaintenanceRequests::counters() const {
  Counters c;
  c.proposals_committed = member_.status.committed;
  c.proposals_applied = member_.status.applied;
  c.proposals_pending = p_.waiters.size();
  c.proposals_failed = member_.status.proposals_failed;
  c.leader_changes = member_.status.leader_changes;
  c.unplanned_leader_changes = member_.status.unplanned_leader_changes;
  c.read_indexes_failed = member_.status.reads_failed;
  c.slow_applies = member_.status.slow_applies;
  c.leases_expired = member_.status.leases_expired;
  c.wal_syncs = member_.status.wal_syncs;
  c.wal_bytes_written = member_.status.wal_bytes;
  c.wal_write_durations = member_.status.wal_write_durations.sample();
  c.wal_sync_durations = member_.status.wal_sync_durations.sample();
  c.slow_read_indexes = member_.status.slow_reads;
  c.late_heartbeats = member_.status.late_heartbeats;
  c.messages_lost = member_.status.messages_lost;
  c.raft_queued_bytes = member_.status.raft_queued_bytes;
  c.learners_promoted = member_.status.promotions;
  c.promotion_failures = member_.status.promotion_failures.counts();
  c.membership_writes = member_.membership.writes();
  c.applying_snapshot = member_.status.applying_snapshot;
  c.snap_encoding_durations = member_.status.snap_metrics.encodings.sample();
  c.snap_sync_durations = member_.status.snap_metrics.syncs.sample();
  c.snap_save_durations = member_.status.snap_metrics.saves.sample();
  c.apply_times = &member_.status.apply_times;
  c.auth_revision = p_.auth_store.revision();
  c.diverging_keys = p_.diverging_keys();
  c.lost_commit_holders = member_.status.lost_commit_holders;
  c.database_repairs = p_.repairs.database_repairs;
  c.wal_repairs = p_.repairs.wal_repairs;
  c.repair_fetched_bytes = p_.repairs.fetched_bytes;
  c.last_repair_unix_seconds = p_.repairs.last_unix_seconds;
  count_backend(p_.backend, c);
  return c;
}

}  // namespace truss::server
