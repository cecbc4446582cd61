#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

enum class AutoCompaction : std::uint8_t { kOff, kPeriodic, kRevision };

/// What one member needs to know. Defaults are etcd's.
struct Config : recovery::Settings {
  /// Whether the operator chose `advertise_peer_urls`. Only then are they compared with the peer
  /// URLs that the cluster has stored for this member.
  bool advertise_peer_urls_given = false;
  /// Where the owner of the server listens for peers. Used only for warnings; empty if unknown.
  std::vector<std::string> listen_peer_urls;
  std::vector<std::string> advertise_client_urls = {"http://localhost:2379"};
  /// With `force_new_cluster`: raise the revision by this much, and compact all earlier revisions.
  std::uint64_t bump_revision = 0;
  /// --force-new-cluster is set, but has already taken effect. `force_new_cluster` is then false.
  bool force_is_spent = false;
  bool bumps_revision() const { return (force_new_cluster || force_is_spent) && bump_revision > 0; }

  std::optional<bool> pre_vote;  ///< nullopt: on
  bool initial_election_tick_advance = true;
  bool turn_clients_away = true;  ///< while this member cannot serve them, but a majority can

  std::uint64_t snapshot_count = 0;  ///< entries between .snap files; 0: 100000, from 3.6 10000
  std::uint64_t snapshot_catchup_entries = 5000;  ///< kept in memory for slow followers
  /// Of payload among them. A leader keeps more only for a member that lacks it; others get a
  /// snapshot if they lag behind that much.
  std::uint64_t snapshot_catchup_bytes = 64 << 20;
  /// A leader's log in memory beyond which a member that lags gets a snapshot, in bytes.
  std::uint64_t max_log_bytes = UINT64_MAX;
  /// The limit on entries that wait for the WAL. The other limits on unwritten data derive from it.
  std::uint64_t max_unsynced_bytes = 64 << 20;
  std::uint32_t max_snapshots = 5;  ///< 0: keep all
  std::uint32_t max_wals = 5;       ///< 0: keep all
  Duration purge_interval = std::chrono::seconds(30);
  Duration purge_pause = std::chrono::milliseconds(250);  ///< between two segments: 256 MB/s of log

  std::int64_t quota_backend_bytes = 0;  ///< 0: 2 GiB; negative: no quota
  std::uint32_t max_request_bytes = 1536 * 1024;
  std::uint32_t max_txn_ops = 128;

  Duration backend_batch_interval{};      ///< 0: 100 ms
  std::uint32_t backend_batch_limit = 0;  ///< operations; 0: 10000
  bool backend_freelist_map = true;       ///< `--backend-bbolt-freelist-type`: map, otherwise array
  std::uint64_t scrub_bytes_per_second = 2 << 20;  ///< 0: no background verification
  std::uint64_t checkpoint_min_bytes = 64 << 20;   ///< a smaller database gets no checkpoint
  std::uint64_t backend_initial_mmap_bytes = 0;    ///< 0: the quota plus a tenth
  /// Makes the db smaller by itself when so many bytes, and a fifth of it, are free; 0: never.
  std::uint64_t auto_defrag_bytes = 16 << 20;

  AutoCompaction auto_compaction = AutoCompaction::kOff;
  std::int64_t auto_compaction_retention = 0;  ///< nanoseconds (periodic) or revisions
  std::uint32_t compaction_batch_limit = 1000;
  Duration compaction_sleep_interval = std::chrono::milliseconds(10);

  int bcrypt_cost = 10;  ///< of passwords that this member hashes; [4, 31]

  bool lease_checkpoint = false;
  bool lease_checkpoint_persist = false;
  bool strict_reconfig_check = true;
  std::uint32_t max_learners = 1;  ///< below level 3.6 at most one
  Duration corrupt_check_time{0};  ///< the leader compares this often; 0: never
  /// ... and this often what each member found at the last compactions.
  Duration compact_hash_check_time{0};
  /// Changes that take longer to apply are logged and counted.
  Duration warning_apply_duration = std::chrono::milliseconds(100);
  /// The leader looks this often whether all members have gone back, which ends a downgrade; 0:
  /// never, so that it has to be cancelled.
  Duration downgrade_check_time = std::chrono::seconds(5);

  /// Disk space to set aside in Environment::reserve; negative: by sizes of db and disk; 0: none.
  std::int64_t disk_reserve_bytes = -1;
  bool auto_disarm = false;  ///< end this member's NOSPACE once its db is well below the quota

  /// Ticks without a leader before a follower stands for election.
  std::uint32_t election_ticks() const {
    return static_cast<std::uint32_t>(election_timeout / heartbeat_interval);
  }
  /// A follower whose apply loop is behind takes no more entries once it holds this many bytes.
  std::uint64_t max_backlog_bytes() const {
    return std::min(4 * snapshot_catchup_bytes, max_unapplied_bytes());
  }
  /// New proposals wait while the log has this many bytes that are not applied.
  std::uint64_t max_unapplied_bytes() const { return 4 * max_unsynced_bytes; }
};

}  // namespace truss::server
