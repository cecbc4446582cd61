#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/apply/db_summary.h"
#include "truss/cluster/membership.h"
#include "truss/recovery/peer_rpc_service.h"
#include "truss/wal/salvage.h"

namespace truss::recovery {

/// The WAL that would replace a corrupt one. It consists of a snapshot that the database covers,
/// and of the entries that are left after that snapshot.
///
/// hard_state() asserts that a repair never lowers the term or changes a vote. It drops a committed
/// entry only if gives_up() holds, or if it records the loss so that the member fetches the entry
/// again.
class WalRepair {
 public:
  /// What the inspection has read.
  struct Remains {
    wal::Salvage log;
    DbSummary db;
    raft::Snapshot snapshot;  ///< the newest readable one that the database covers, or empty
    std::optional<wal::Identity> recorded_identity{};  ///< from `member/wal-location`
    /// If `db` is to replace a corrupt database, the last entry that the corrupt one may contain.
    raft::Index salvageable{};
  };

  /// What prevents the repair.
  enum class Obstacle : std::uint8_t {
    kNone,
    kNoIdentity,
    kDatabaseTooOld,  ///< the database of a peer would remove this obstacle
    kNoMemberList,
    kDatabaseCorrupt,
    kV2Keys,  ///< the new WAL could lack them
    kNoCopy,  ///< entries are lost, and no other member has them
  };

  /// Returns nullopt if a new WAL would repair nothing. Does no I/O. `config` is borrowed.
  static std::optional<WalRepair> plan(Remains remains, const Settings& config);

  /// Plans for walctl, which has decided that the WAL must be replaced and has checked the member
  /// list. The caller writes the new WAL, beginning with segment 0, so the entries need no payload.
  /// No peer can help, so a lost entry is the obstacle kNoCopy. Does no I/O.
  static WalRepair plan_offline(Remains remains);

  /// Invariant: the obstacle is not kNoIdentity.
  wal::Identity identity() const { return *log_.identity; }
  Obstacle obstacle() const { return obstacle_; }
  /// Records an obstacle, unless there is one already. `why` ends with advice.
  void obstruct(Obstacle obstacle, std::string why);
  /// Returns the member's error message for the obstacle, or for another reason.
  Error refusal() const { return refusal(why_); }
  Error refusal(const std::string& why) const;

  /// Whether the member may start without its lost entries.
  bool gives_up() const { return config_->force_new_cluster; }
  /// Whether the corrupt database has writes that giving up the lost entries would discard.
  bool salvage_keeps_more() const { return kept_end().index < salvageable_; }
  /// Whether the new WAL lacks anything that the member may have acknowledged.
  bool has_lost() const { return !log_.end_known || wal::is_behind(kept_end(), log_.last); }
  std::string lost_text() const;
  /// The snapshot after which the new WAL begins, or {0, 0} if it begins with the first entry.
  raft::SnapshotMark start_snapshot() const {
    return {snapshot_.metadata.index, snapshot_.metadata.term};
  }
  raft::SnapshotMark kept_end() const;
  /// The hard state of the new WAL. Invariant: there is no obstacle.
  raft::HardState hard_state() const;

  /// Waits for the peers if entries are lost; see find_entries_without_copy(). Records the obstacle
  /// kNoCopy if none of them can help. Changes no file. Errors: the peer port cannot be opened.
  /// \param restored_backup  see Inspection; unreachable voters then get `repair_timeout`
  Result<> query_peers(const Services& env, PeerRpcService& peer_rpc, bool restored_backup);
  /// Replaces the WAL. If entries are lost, the lost-data marker is saved first, so that the member
  /// catches up after it has started. Errors: I/O. Durability: as for wal::rewrite().
  Result<> write(const Services& env) const;

 private:
  WalRepair(Remains remains, const Settings& config);

  bool diagnose();
  void plan_contents();
  bool records_loss() const { return has_lost() && !is_single_member(); }
  void record_database_ahead();
  void keep_bootstrap_recognizable();
  void choose_start_snapshot();
  void split_entries();
  bool refers_to_snapshots() const;
  bool lacks_database() const;
  raft::Index consecutive_end(raft::Index from) const;
  bool snapshot_leads_to_database() const;
  bool record_leads_to_database() const;
  bool database_knows_members() const;
  bool is_single_member() const;
  cluster::MemberIds members_after_replay() const;

  const Settings* config_;
  DbSummary db_;
  raft::Index applied_;
  raft::Index salvageable_;
  wal::Salvage log_;
  raft::Snapshot snapshot_;  ///< the new WAL begins after it; empty for the first entry
  bool snapshot_is_new_ = false;
  bool offline_ = false;               ///< see plan_offline()
  std::vector<raft::Entry> kept_;      ///< consecutive entries after the snapshot
  std::vector<raft::Entry> stranded_;  ///< entries after the first gap
  Obstacle obstacle_ = Obstacle::kNone;
  std::string why_;
};

/// Whether a member may replace its hard state `before` with `after`.
inline bool keeps_term_and_vote(const raft::HardState& before, const raft::HardState& after) {
  return after.term > before.term || (after.term == before.term && after.vote == before.vote);
}

/// Says how to recover a member whose files cannot be repaired.
std::string replace_advice(const Settings& config);

}  // namespace truss::recovery
