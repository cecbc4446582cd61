#include "truss/recovery/wal_repair.h"

#include <algorithm>

#include "entry_search.h"
#include "truss/apply/database_membership.h"
#include "truss/common/check.h"
#include "truss/raft/codec.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/quarantine.h"
#include "truss/recovery/snap_files.h"
#include "truss/recovery/startup_repair.h"
#include "truss/snap/snapshotter.h"

/// plan() plans the repair without I/O:
/// 1. diagnose() decides whether anything needs a repair.
/// 2. choose_start_snapshot() picks the snapshot after which the new WAL begins.
/// 3. split_entries() keeps the consecutive entries after it. Entries after a gap are
///    "stranded": they are saved separately until the gap is filled from the peers.
///
/// `log_` is what is left of the old WAL. `log_.last` is its end before the corruption, and
/// `log_.end_known` is false if it may have had later entries or votes. has_lost() means that the
/// new WAL lacks something that may have been acknowledged. gives_up() means that the member may
/// start anyway, because of --force-new-cluster.
/// write() carries out the plan. See docs/decisions/0023-wal-repair.md.
namespace truss::recovery {

WalRepair::WalRepair(Remains remains, const Settings& config)
    : config_(&config),
      db_(std::move(remains.db)),
      applied_(db_.meta.consistent_index),
      salvageable_(remains.salvageable),
      log_(std::move(remains.log)),
      snapshot_(std::move(remains.snapshot)) {}

std::optional<WalRepair> WalRepair::plan(Remains remains, const Settings& config) {
  const std::optional<wal::Identity> recorded_identity = remains.recorded_identity;
  WalRepair repair(std::move(remains), config);
  if (!repair.diagnose()) return std::nullopt;
  if (!repair.log_.identity) repair.log_.identity = recorded_identity;
  repair.plan_contents();
  return repair;
}

WalRepair WalRepair::plan_offline(Remains remains) {
  static const Settings kDefaults;
  WalRepair repair(std::move(remains), kDefaults);
  repair.offline_ = true;
  repair.plan_contents();
  return repair;
}

/// Chooses the snapshot and the entries of the new WAL, or records why there can be none.
void WalRepair::plan_contents() {
  const Settings& config = *config_;
  if (!log_.identity)
    return obstruct(Obstacle::kNoIdentity, "the member's ID is lost; " + replace_advice(config));
  // A WAL that begins with segment 0 keeps its bootstrap entries, and can rebuild the database.
  if (!offline_) {
    if (lacks_database()) {
      return obstruct(Obstacle::kDatabaseTooOld,
                      "the database is missing or empty; " + replace_advice(config));
    }
    keep_bootstrap_recognizable();
  }
  choose_start_snapshot();
  split_entries();
  // A wrong term in the database makes it look newer than the entries that are lost.
  if (!has_lost() && !gives_up() &&
      kept_end().index < std::min(log_.state.commit, log_.last.index)) {
    obstruct(Obstacle::kDatabaseCorrupt,
             "the term in the database contradicts the WAL; " + replace_advice(config));
  }
  if (!has_lost() || gives_up() || !(offline_ || is_single_member())) return;
  obstruct(Obstacle::kNoCopy,
           lost_text() + ", and no other member has a copy; " +
               (salvage_keeps_more() ? salvage_advice(config) : give_up_advice(config)));
}

/// Returns whether there is anything that a new WAL could repair. `log_.corruption` then names it.
bool WalRepair::diagnose() {
  if (lacks_database()) return !gives_up() && !log_.corruption.empty();
  if (applied_ > log_.last.index) record_database_ahead();
  if (log_.corruption.empty() && applied_ <= log_.last.index && !snapshot_leads_to_database() &&
      !record_leads_to_database() && consecutive_end(applied_) == log_.last.index) {
    log_.corruption = config_->dir().snap + ": no intact .snap file matches the start of the WAL";
  }
  return !log_.corruption.empty();
}

/// Handles a database that is ahead of the WAL. Applied entries were synced, so the end of the WAL
/// is lost. That is not reported as corruption if the database does not list this member, because
/// it was then probably copied from elsewhere.
void WalRepair::record_database_ahead() {
  log_.end_known = false;
  const auto is_self = [&](const Member& m) { return m.id == log_.identity->node_id; };
  if (!log_.corruption.empty() || !log_.identity) return;
  if (std::ranges::none_of(db_.membership.members, is_self)) return;
  const DataDir dir = config_->dir();
  log_.corruption = dir.wal + ": the log ends at entry " + std::to_string(log_.last.index.value()) +
                    ", but " + dir.db + " has applied entry " + std::to_string(applied_.value());
}

raft::SnapshotMark WalRepair::kept_end() const {
  return kept_.empty() ? start_snapshot()
                       : raft::SnapshotMark{kept_.back().index, kept_.back().term};
}

bool WalRepair::refers_to_snapshots() const {
  return std::ranges::any_of(log_.snapshots,
                             [](const auto& mark) { return mark.index > raft::Index(); });
}

/// Returns whether the database is empty although the WAL refers to a snapshot. A replay cannot
/// rebuild it, because a restored or received database held keys that no entry has.
bool WalRepair::lacks_database() const {
  return applied_ == raft::Index() && refers_to_snapshots();
}

/// A log with only the bootstrap entries may belong to a wiped member, and LostDataGuard
/// recognizes it by those entries. They are therefore written again. If that is impossible, the
/// member must assume that it has lost data.
void WalRepair::keep_bootstrap_recognizable() {
  if (log_.last.term != kBootstrapTerm || log_.last.index == raft::Index(1)) return;
  if (!snapshot_.empty() || refers_to_snapshots()) return;
  auto entries = bootstrap_entries(*config_, ClusterId(log_.identity->cluster_id));
  // The sync record must show entry 1, because a restored member's log begins after these entries.
  const bool only_bootstrap = log_.end_known && log_.record &&
                              log_.record->log.term_at(raft::Index(1)) &&
                              entries.size() == log_.last.index.value();
  if (only_bootstrap) {
    log_.entries = std::move(entries);
  } else if (!is_single_member()) {
    log_.end_known = false;
  }
}

/// Returns the last index up to which all entries after `from` are readable.
raft::Index WalRepair::consecutive_end(raft::Index from) const {
  auto entry = std::ranges::upper_bound(log_.entries, from, {}, &raft::Entry::index);
  for (; entry != log_.entries.end() && entry->index == from + 1; ++entry) ++from;
  return from;
}

/// Returns whether the WAL records start_snapshot() and has all applied entries after it.
bool WalRepair::snapshot_leads_to_database() const {
  const bool recorded = start_snapshot().index == raft::Index() ||
                        std::ranges::find(log_.snapshots, start_snapshot()) != log_.snapshots.end();
  return recorded && consecutive_end(start_snapshot().index) >= applied_;
}

/// From 3.6 on, the database has the membership, so a snapshot record needs no `.snap` file.
bool WalRepair::record_leads_to_database() const {
  const auto leads = [this](raft::SnapshotMark mark) {
    return mark.index <= std::min(applied_, log_.state.commit) &&
           consecutive_end(mark.index) >= applied_;
  };
  return db_.meta.storage_version && std::ranges::any_of(log_.snapshots, leads);
}

/// Keeps the existing snapshot if possible, because older entries can rebuild a corrupt database.
/// Otherwise makes a snapshot at the applied index, whose `term` comes from the WAL. The database's
/// term is used instead if the WAL lacks it, or disagrees and has an entry there that was replaced.
/// That is assumed if the WAL may have lost its end. It is certain if a `.snap` file contradicts an
/// uncommitted entry, as it can after the repair of the database from a peer.
void WalRepair::choose_start_snapshot() {
  std::optional<raft::Term> term = log_.term_at(applied_);
  const bool term_in_snapshot =
      start_snapshot().index == applied_ && term != raft::Term(db_.meta.term);
  const raft::Term db_term = term_in_snapshot ? start_snapshot().term : raft::Term(db_.meta.term);
  const bool may_be_replaced =
      !log_.end_known || (term_in_snapshot && applied_ > log_.state.commit);
  if (db_term != raft::Term() && (!term || (may_be_replaced && *term != db_term))) {
    if (term) log_.entries.clear();
    term = db_term;
  }
  // No other log exists that could disagree about the term.
  if (!term && gives_up() && is_single_member() && !log_.state.empty()) term = log_.state.term;
  if (snapshot_leads_to_database()) return;
  if (!term || (!offline_ && !database_knows_members())) {
    const std::string why =
        "the term or the member list at entry " + std::to_string(applied_.value()) + " is lost";
    return obstruct(term ? Obstacle::kNoMemberList : Obstacle::kDatabaseTooOld,
                    why + "; " + replace_advice(*config_));
  }
  snapshot_ = make_snapshot({applied_, *term}, stored_membership(db_));
  snapshot_is_new_ = true;
}

/// A restore by etcd 3.4 leaves a wrong member list in the database. Truss and later releases of
/// etcd correct it.
bool WalRepair::database_knows_members() const {
  const std::vector<Member>& members = db_.membership.members;
  if (members.empty()) return false;
  if (db_.meta.conf_state || log_.record) return true;
  if (snapshot_.empty()) return log_.snapshots.size() <= 1;
  const raft::ConfState& conf = snapshot_.metadata.conf_state;
  const auto listed = [&](const Member& m) {
    return std::ranges::count(m.is_learner ? conf.learners : conf.voters, m.id) > 0;
  };
  return members.size() == conf.voters.size() + conf.learners.size() &&
         std::ranges::all_of(members, listed);
}

void WalRepair::split_entries() {
  const raft::Index end = consecutive_end(start_snapshot().index);
  for (const raft::Entry& entry : log_.entries) {
    if (entry.index <= start_snapshot().index) continue;
    (entry.index <= end ? kept_ : stranded_).push_back(entry);
  }
}

/// Returns whether no other member can supply lost entries. A learner counts only if the end of the
/// log is known: it can return entries that are known to be lost, but cannot prove that none are.
bool WalRepair::is_single_member() const {
  const bool bootstraps_single_member =
      config_->new_cluster && config_->initial_cluster.size() <= 1;
  if (db_.membership.members.empty() && !bootstraps_single_member) return false;
  return std::ranges::none_of(members_after_replay(), [&](const auto& member) {
    const auto& [id, is_learner] = member;
    return id != log_.identity->node_id.value() && (log_.end_known || !is_learner);
  });
}

/// Returns the IDs and roles that the member will know once it has applied the intact part of its
/// WAL.
cluster::MemberIds WalRepair::members_after_replay() const {
  cluster::MemberIds members = cluster::member_ids(db_.membership.members);
  const raft::Index end = std::min(consecutive_end(applied_), log_.state.commit);
  for (const raft::Entry& entry : log_.entries) {
    if (entry.index <= applied_ || entry.index > end) continue;
    if (entry.type != raft::EntryType::kConfChange) continue;
    const auto change = raft::decode_conf_change(entry.data.view());
    if (change) cluster::replay_change(*change, members);
  }
  return members;
}

raft::HardState WalRepair::hard_state() const {
  TRUSS_CHECK(obstacle_ == Obstacle::kNone, why_);
  raft::HardState state =
      wal::merge_states(log_.state, {start_snapshot().term, raft::kNoNode, applied_});
  state.commit = std::min(state.commit, kept_end().index);
  // The only voter has committed whatever it has synced.
  if (has_lost() && is_single_member()) state.commit = kept_end().index;
  // Committing only the first of several bootstrap entries would make this member the only voter.
  if (records_loss() && applied_ == raft::Index() && kept_.size() == 1)
    state.commit = raft::Index();
  TRUSS_CHECK(keeps_term_and_vote(log_.state, state), "a repair would lose the term or the vote");
  TRUSS_CHECK(state.commit >= applied_, "a repair would drop an applied entry");
  TRUSS_CHECK(
      state.commit >= std::min(log_.state.commit, log_.last.index) || records_loss() || gives_up(),
      "a repair would drop a committed entry");
  return state;
}

/// Checks that a peer has the lost entries. The check is skipped if the member cannot tell what it
/// has lost or who its peers are. It then finds out after its start.
Result<> WalRepair::query_peers(const Services& env, PeerRpcService& peer_rpc,
                                bool restored_backup) {
  const std::vector<Member>& members = db_.membership.members;
  const bool changing = std::ranges::any_of(log_.entries, [this](const raft::Entry& entry) {
    return entry.index > applied_ && entry.type != raft::EntryType::kNormal;
  });
  if (!has_lost() || gives_up() || !log_.end_known || members.empty() || changing ||
      exists(env.files, config_->dir().lost_data())) {
    return {};
  }
  env.logger.warn("the WAL has lost entries; asking the other members for a copy",
                  {{"corruption", log_.corruption}, {"lost", lost_text()}});
  // Only the responses of all voters can show that the whole cluster was rolled back. A member
  // that recorded a loss before then would wait for entries that no longer exist.
  const Duration patience = restored_backup ? config_->repair_timeout : Duration();
  TRUSS_ASSIGN(const auto lost, find_entries_without_copy(log_, kept_end(), members, patience,
                                                          *config_, env.runtime.clock(), peer_rpc));
  if (!lost) return {};
  obstruct(Obstacle::kNoCopy,
           *lost + ", and no other member has a copy; stop all members; " +
               give_up_advice(*config_) +
               "; then add the other members again (see docs/guides/disaster-recovery.md)");
  return {};
}

Result<> WalRepair::write(const Services& env) const {
  const raft::HardState state = hard_state();
  const DataDir dir = config_->dir();
  // The new WAL drops entries that the database covers. The process that wrote the database may
  // have ended before it synced the last transaction or the file's name.
  if (exists(env.files, dir.db)) {
    TRUSS_ASSIGN(const auto db, env.files.open(dir.db, {}));
    TRUSS_TRY(db->sync_data());
    TRUSS_TRY(env.files.sync_dir(dir.snap));
  }
  if (!exists(env.files, dir.wal)) {
    TRUSS_TRY(env.files.make_dir(dir.wal));
    TRUSS_TRY(env.files.sync_dir(join_path(dir.wal, "..")));
  }
  if (records_loss()) {
    const raft::SnapshotMark required_end = log_.end_known ? log_.last : raft::SnapshotMark();
    TRUSS_TRY(record_lost_entries(env.files, *config_, required_end, stranded_));
  }
  if (snapshot_is_new_) {
    TRUSS_TRY(snap::Snapshotter(env.files, env.logger, dir.snap).save(snapshot_));
  }
  wal::Rewrite contents{*log_.identity, {start_snapshot(), std::nullopt}, kept_, state};
  if (db_.meta.conf_state && !snapshot_.empty()) {
    contents.snapshot.conf_state = snapshot_.metadata.conf_state;
  }
  // The corrupt segments are kept as *.corrupt. If entries are lost, all later segments are too.
  std::vector<wal::SegmentName> keep = log_.corrupt_segments;
  if (has_lost()) keep = wal::list_segments(env.files, dir.wal).value_or(keep);
  if (has_lost() && !log_.corrupt_segments.empty()) {
    const std::uint64_t first = log_.corrupt_segments.front().sequence;
    std::erase_if(keep, [&](const wal::SegmentName& name) { return name.sequence < first; });
  }
  TRUSS_TRY(wal::rewrite(env.files, dir.wal, contents, keep));
  // The corrupt segments stay in the WAL directory, so this file only counts the repair.
  (void)Quarantine(env.files, env.runtime.clock(), *config_).keep("wal", log_.corruption + "\n");
  env.logger.warn("repaired a corrupt WAL; the corrupt segments are kept as *.corrupt",
                  {{"corruption", log_.corruption},
                   {"snapshot-index", start_snapshot().index.value()},
                   {"last-index", kept_end().index.value()},
                   {"lost", has_lost() ? lost_text() : "nothing"}});
  return {};
}

std::string WalRepair::lost_text() const {
  const std::string end = std::to_string(kept_end().index.value());
  if (!log_.end_known) return "any entries after " + end + " are lost";
  return lost_entries_text(kept_end().index, stranded_, log_.last.index);
}

void WalRepair::obstruct(Obstacle obstacle, std::string why) {
  if (obstacle_ != Obstacle::kNone) return;
  obstacle_ = obstacle;
  why_ = std::move(why);
}

Error WalRepair::refusal(const std::string& why) const {
  std::string message = log_.corruption + "; the WAL was not changed: " + why;
  if (!offline_ && !gives_up() && log_.identity && !lacks_database() && has_lost() &&
      is_single_member()) {
    message += "; a copy of a running member needs --force-new-cluster once";
  }
  return {Code::kCorruption, std::move(message)};
}

std::string replace_advice(const Settings& config) {
  return "if the rest of the cluster is healthy, move " + config.dir().member +
         (config.wal_dir.empty() ? "" : " and the files in " + config.wal_dir) +
         " aside and start the member with --rejoin; otherwise run `" + fsck_command(config) + "`";
}

}  // namespace truss::recovery
