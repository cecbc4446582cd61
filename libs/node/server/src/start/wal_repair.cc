#include "start/wal_repair.h"

#include <algorithm>

#include "consensus/raft_position.h"
#include "repair/corrupt_pages.h"
#include "repair/entry_search.h"
#include "repair/log_fit.h"
#include "repair/quarantine.h"
#include "start/bootstrap.h"
#include "start/wal_location.h"
#include "truss/bolt/verify.h"
#include "truss/raft/codec.h"
#include "truss/server/lost_data.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/copy.h"
#include "truss/wal/salvage.h"
#include "truss/wal/scan.h"

namespace truss::server {
namespace {

constexpr std::uint64_t kMaxRepairedSnapBytes = std::uint64_t{512} << 20;

/// The state of the database that a start would use. Most of its leaves are not verified yet.
struct StartingDb {
  DbSummary summary;
  std::optional<std::uint64_t> txid;  ///< nullopt if there is no database
  bool foreign = false;               ///< etcd or an earlier release has written it last
};

Result<StartingDb> read_starting_db(const DataDir& dir, const Config& config, FileSystem& files) {
  if (!exists(files, dir.db)) return StartingDb();
  TRUSS_ASSIGN(const auto root,
               bolt::find_sound_root(files, dir.db, config.processors, config.map_populate));
  TRUSS_ASSIGN(DbSummary summary, read_db_summary(files, dir.db, root.meta.txid));
  const bool foreign = !root.meta.root_checksum && !root.older && summary.meta.consistent_index > 0;
  return StartingDb{std::move(summary), root.meta.txid, foreign};
}

/// Verifies every page of one state of the database at `path`.
Result<> verify_db_state(FileSystem& files, const std::string& path, std::uint64_t txid) {
  bolt::Options options;
  options.read_only = true;
  options.txid = txid;
  TRUSS_ASSIGN(const auto file, files.open(path, {}));
  TRUSS_ASSIGN(const auto db, bolt::DB::open(files, path, options));
  TRUSS_ASSIGN(const bolt::Tx tx, db->begin_read());
  std::vector<bolt::Corruption> corrupt = bolt::verify(tx, file.get());
  if (corrupt.empty()) return {};
  return fail(Code::kCorruption, damage_of(std::move(corrupt)).summary);
}

/// Whether the WAL is readable up to a place at which a copy of a running member can end.
bool ends_like_a_copy(FileSystem& files, const std::string& dir) {
  const auto names = wal::inspect::segments_of(files, dir);
  if (!names) return false;
  std::optional<bool> first_fits;
  const auto on_fault = [&](const wal::inspect::Fault& fault) {
    if (!first_fits) first_fits = wal::may_result_from_copying(fault, names->size());
  };
  const wal::inspect::ScanSink sink{[](const wal::inspect::ScannedRecord&) {}, on_fault, {}};
  return wal::inspect::scan(files, dir, *names, sink) && first_fits.value_or(true);
}

/// Applies `entry` to the IDs and roles in `members`, if it adds, promotes or removes a member.
void replay_member_change(const raft::Entry& entry, std::vector<Member>& members) {
  using enum raft::ConfChangeType;
  if (entry.type != raft::EntryType::kConfChange) return;
  const auto change = raft::decode_conf_change(entry.data.view());
  if (!change || change->type == kUpdateNode) return;
  std::erase_if(members, [&](const Member& m) { return m.id == change->node_id; });
  if (change->type == kRemoveNode) return;
  members.push_back({.id = change->node_id, .is_learner = change->type == kAddLearnerNode});
}

/// One attempt to repair a WAL from the database.
class WalRepair {
 public:
  WalRepair(const DataDir& dir, const Config& config, const Environment& env, StartingDb db)
      : dir_(dir),
        config_(config),
        env_(env),
        db_(std::move(db.summary)),
        db_txid_(db.txid),
        db_is_foreign_(db.foreign),
        applied_(db_.meta.consistent_index),
        gives_up_(config.force_new_cluster) {}

  /// Reads the files. Returns false if this class finds nothing that it could repair.
  Result<bool> diagnose() {
    load_snapshot();
    TRUSS_ASSIGN(log_, wal::salvage(env_.files, dir_.wal, base().index));
    if (lacks_database()) return !gives_up_ && !log_.corruption.empty();
    if (applied_ > log_.last.index) note_database_ahead();
    if (log_.corruption.empty() && applied_ <= log_.last.index && !snapshot_leads_to_database() &&
        !record_leads_to_database() && consecutive_end(applied_) == log_.last.index) {
      log_.corruption = dir_.snap + ": no intact .snap file matches the start of the WAL";
    }
    return !log_.corruption.empty();
  }

  /// Diagnoses a WAL of which nothing is left, not even the sync record. Returns false if the
  /// database belongs to another member.
  bool diagnose_deleted(const wal::Identity& identity) {
    if (!database_fits(identity)) return false;
    load_snapshot();
    log_.identity = identity;
    log_.end_known = false;
    log_.corruption = dir_.wal + ": the WAL is missing";
    return true;
  }

  /// A copy of a running member lacks the last writes, and so does a backup. Without peers, it is
  /// the best state that exists. If this directory is such a copy, gives up those writes.
  bool accept_copy() {
    if (!log_.record || config_.force_new_cluster || !is_only_member()) return false;
    // A backup from etcd or an earlier release leaves the sync record behind when it is restored.
    if (!db_is_foreign_ && !wal::is_copy(env_.files, dir_.wal, env_.identify_file)) return false;
    if (!ends_like_a_copy(env_.files, dir_.wal)) return false;
    const raft::Index end = consecutive_end(applied_);
    const raft::Index synced = log_.record->log.last_index;
    env_.logger.warn(
        "the data directory is a copy or a restored backup whose WAL is older than its sync "
        "record; "
        "starting without the later writes",
        {{"path", std::string_view(dir_.wal)},
         {"lost", end < synced ? lost_entries_text(end, {}, synced) : "no entries"}});
    gives_up_ = true;
    return true;
  }

  Result<> run(RepairDesk& desk) {
    if (!config_.auto_repair && !gives_up_) {
      return refuse("--auto-repair is off; turn it on, or run `" + fsck_command() + "`");
    }
    if (!log_.identity) recall_identity();
    if (!log_.identity) return refuse("the member's ID is lost; " + replace_advice());
    if (lacks_database()) return ask_for_database("the database is missing or empty");
    keep_bootstrap_recognizable();
    TRUSS_TRY(choose_base());
    split_entries();
    if (has_lost() && is_alone() && !gives_up_) {
      return refuse(lost_text() + ", and no other member has a copy; " + give_up_advice(config_));
    }
    // The old WAL may have the only good copy of a record, so the database is repaired first.
    const Result<> verified =
        db_txid_ ? verify_db_state(env_.files, dir_.db, *db_txid_) : Result<>();
    if (!verified) {
      return refuse("the database is unusable too: " + verified.error().message + "; " +
                    replace_advice());
    }
    Quarantine quarantine(env_.files, env_.runtime.clock(), config_);
    TRUSS_TRY(quarantine.admit());
    TRUSS_TRY(check_peers_have_copy(desk));
    TRUSS_TRY(write());
    // The corrupt segments stay in the WAL directory, so this file only counts the repair.
    (void)quarantine.keep("wal", log_.corruption + "\n");
    env_.logger.warn("repaired a corrupt WAL; the corrupt segments are kept as *.corrupt",
                     {{"corruption", log_.corruption},
                      {"snapshot-index", base().index.value()},
                      {"last-index", kept_end().index.value()},
                      {"lost", has_lost() ? lost_text() : "nothing"}});
    return {};
  }

 private:
  raft::SnapshotMark base() const { return {snapshot_.metadata.index, snapshot_.metadata.term}; }
  raft::SnapshotMark kept_end() const {
    return kept_.empty() ? base() : raft::SnapshotMark{kept_.back().index, kept_.back().term};
  }
  bool has_lost() const { return !log_.end_known || wal::is_behind(kept_end(), log_.last); }

  bool refers_to_snapshots() const {
    return std::ranges::any_of(log_.snapshots,
                               [](const auto& mark) { return mark.index > raft::Index(); });
  }
  /// A restored or received database held keys that no entry has.
  bool lacks_database() const { return applied_ == raft::Index() && refers_to_snapshots(); }

  bool database_fits(const wal::Identity& identity) const {
    const std::vector<Member>& members = db_.membership.members;
    return members.empty() || std::ranges::count(members, identity.node_id, &Member::id) > 0;
  }

  /// Takes the IDs from `member/wal-location`, unless another program has used the directory since.
  void recall_identity() {
    const auto identity = db_is_foreign_ ? std::nullopt : recorded_identity(dir_, env_);
    if (identity && database_fits(*identity)) log_.identity = identity;
  }

  /// A log with only the bootstrap entries may belong to a wiped member, and LostDataGuard
  /// recognizes it by those entries. They are therefore written again. If that is impossible, the
  /// member must assume that it has lost data.
  void keep_bootstrap_recognizable() {
    if (log_.last.term != kBootstrapTerm || log_.last.index == raft::Index(1)) return;
    if (!snapshot_.empty() || refers_to_snapshots()) return;
    auto entries = bootstrap_entries(config_, ClusterId(log_.identity->cluster_id));
    // The log of a restored member begins after these entries.
    only_bootstrap_ = log_.end_known && log_.record && log_.record->log.term_at(raft::Index(1)) &&
                      entries.size() == log_.last.index.value();
    if (only_bootstrap_) {
      log_.entries = std::move(entries);
    } else if (!is_alone()) {
      log_.end_known = false;
    }
  }

  /// Loads the newest readable snapshot that the database covers.
  void load_snapshot() {
    NullLogger quiet;
    const auto marks = snap::Snapshotter(env_.files, quiet, dir_.snap).list();
    for (const raft::SnapshotMark& mark : marks.value_or(std::vector<raft::SnapshotMark>())) {
      if (mark.index > applied_) continue;
      const std::string path = join_path(dir_.snap, snap::snap_file_name(mark));
      const auto bytes = read_file(env_.files, path, kMaxRepairedSnapBytes);
      auto snapshot = bytes ? snap::decode_snap_file(*bytes) : Unexpected(bytes.error());
      if (!snapshot) continue;
      snapshot_ = *std::move(snapshot);
      return;
    }
  }

  /// An applied entry had been synced, so the end of the WAL is lost. A database that does not list
  /// this member was probably copied from elsewhere.
  void note_database_ahead() {
    log_.end_known = false;
    const auto is_self = [&](const Member& m) { return m.id == log_.identity->node_id; };
    if (!log_.corruption.empty() || !log_.identity) return;
    if (std::ranges::none_of(db_.membership.members, is_self)) return;
    log_.corruption = dir_.wal + ": the log ends at entry " +
                      std::to_string(log_.last.index.value()) + ", but " + dir_.db +
                      " has applied entry " + std::to_string(applied_.value());
  }

  /// Returns the last index up to which all entries after `from` are readable.
  raft::Index consecutive_end(raft::Index from) const {
    auto entry = std::ranges::upper_bound(log_.entries, from, {}, &raft::Entry::index);
    for (; entry != log_.entries.end() && entry->index == from + 1; ++entry) ++from;
    return from;
  }

  bool snapshot_leads_to_database() const {
    const bool recorded = base().index == raft::Index() ||
                          std::ranges::find(log_.snapshots, base()) != log_.snapshots.end();
    return recorded && consecutive_end(base().index) >= applied_;
  }

  /// From 3.6 on, the database has the membership, so a snapshot record needs no `.snap` file.
  bool record_leads_to_database() const {
    const auto leads = [this](raft::SnapshotMark mark) {
      return mark.index <= std::min(applied_, log_.state.commit) &&
             consecutive_end(mark.index) >= applied_;
    };
    return db_.meta.storage_version && std::ranges::any_of(log_.snapshots, leads);
  }

  /// Keeps the existing snapshot if possible, because older entries can rebuild a corrupt database.
  Result<> choose_base() {
    std::optional<raft::Term> term = log_.term_at(applied_);
    const bool term_in_snapshot = db_.meta.term == 0 && base().index == applied_;
    const raft::Term db_term = term_in_snapshot ? base().term : raft::Term(db_.meta.term);
    if (db_term != raft::Term() && (!term || (!log_.end_known && *term != db_term))) {
      if (term) log_.entries.clear();  // The lost records have replaced them.
      term = db_term;
    }
    // No other log exists that could disagree about the term.
    if (!term && gives_up_ && is_alone() && !log_.state.empty()) term = log_.state.term;
    const bool can_snapshot = term && database_knows_members();
    // Releases before 0.4.0 refuse a WAL that has neither segment 0 nor a snapshot.
    const bool needs_first =
        snapshot_.empty() && applied_ > raft::Index() && can_snapshot && !only_bootstrap_;
    if (snapshot_leads_to_database() && !needs_first) return {};
    if (!can_snapshot) {
      const std::string why =
          "the term or the member list at entry " + std::to_string(applied_.value()) + " is lost";
      return term ? refuse(why + "; " + replace_advice()) : ask_for_database(why);
    }
    snap::V2Membership members{db_.membership.members, db_.membership.removed,
                               db_.membership.cluster_version};
    std::ranges::sort(members.members, {}, &Member::id);
    std::ranges::sort(members.removed);
    snapshot_ = {};
    snapshot_.metadata.index = applied_;
    snapshot_.metadata.term = *term;
    raft::ConfState& conf = snapshot_.metadata.conf_state;
    for (const Member& m : members.members)
      (m.is_learner ? conf.learners : conf.voters).push_back(m.id);
    snapshot_.data = SharedBytes::copy(snap::write_v2_store(members));
    snapshot_is_new_ = true;
    return {};
  }

  /// A restore by etcd 3.4 leaves a wrong member list in the database. Truss and later releases of
  /// etcd correct it.
  bool database_knows_members() const {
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

  void split_entries() {
    const raft::Index end = consecutive_end(base().index);
    for (const raft::Entry& entry : log_.entries) {
      if (entry.index <= base().index) continue;
      (entry.index <= end ? kept_ : stranded_).push_back(entry);
    }
  }

  /// A learner can return entries that are known to be lost, but it cannot prove that none are.
  bool is_alone() const {
    const bool bootstraps_alone = config_.new_cluster && config_.initial_cluster.size() <= 1;
    if (db_.membership.members.empty() && !bootstraps_alone) return false;
    return std::ranges::none_of(members_after_replay(), [&](const Member& m) {
      return m.id != log_.identity->node_id && (log_.end_known || !m.is_learner);
    });
  }

  /// Returns the IDs and roles that the member will know once it has applied the intact part of its
  /// WAL.
  std::vector<Member> members_after_replay() const {
    std::vector<Member> members = db_.membership.members;
    const raft::Index end = std::min(consecutive_end(applied_), log_.state.commit);
    for (const raft::Entry& entry : log_.entries) {
      if (entry.index > applied_ && entry.index <= end) replay_member_change(entry, members);
    }
    return members;
  }

  /// Counts the membership changes that the database has not applied.
  std::size_t count_member_changes() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(log_.entries, [this](const raft::Entry& entry) {
          return entry.index > applied_ && entry.type != raft::EntryType::kNormal;
        }));
  }

  /// Whether the database lists no other member, and no entry in the WAL is about to add one.
  bool is_only_member() const {
    return db_.membership.members.size() + count_member_changes() == 1 && is_alone() &&
           std::ranges::all_of(db_.membership.members,
                               [this](const Member& m) { return m.id == log_.identity->node_id; });
  }

  raft::HardState hard_state() const {
    raft::HardState state = log_.state;
    if (base().term > state.term) state = {base().term, raft::kNoNode, state.commit};
    state.commit = std::min(std::max(state.commit, applied_), kept_end().index);
    // The only voter has committed whatever it has synced.
    if (has_lost() && is_alone()) state.commit = kept_end().index;
    // The first of several bootstrap entries would make this member the only voter.
    if (has_lost() && !is_alone() && applied_ == raft::Index() && kept_.size() == 1) {
      state.commit = raft::Index();
    }
    return state;
  }

  /// A member that cannot tell what it has lost, or who its peers are, finds out after its start.
  Result<> check_peers_have_copy(RepairDesk& desk) const {
    const std::vector<Member>& members = db_.membership.members;
    if (!has_lost() || gives_up_ || !log_.end_known || members.empty() ||
        count_member_changes() > 0 || exists(env_.files, lost_data_mark(config_))) {
      return {};
    }
    env_.logger.warn("the WAL has lost entries; asking the other members for a copy",
                     {{"corruption", log_.corruption}, {"lost", lost_text()}});
    IncompleteLog log{*log_.identity, members, log_.entries, kept_end(), log_.last};
    TRUSS_ASSIGN(const auto lost,
                 find_entries_without_copy(std::move(log), config_, env_.runtime.clock(), desk));
    if (!lost) return {};
    return refuse(*lost + ", and no other member has a copy; stop all members; " +
                  give_up_advice(config_) +
                  "; then add the other members again (see docs/guides/disaster-recovery.md)");
  }

  Result<> write() {
    if (!exists(env_.files, dir_.wal)) {
      TRUSS_TRY(env_.files.make_dir(dir_.wal));
      TRUSS_TRY(env_.files.sync_dir(join_path(dir_.wal, "..")));
    }
    if (has_lost() && !is_alone()) {
      const raft::SnapshotMark floor = log_.end_known ? log_.last : raft::SnapshotMark();
      TRUSS_TRY(record_lost_entries(env_.files, config_, floor, stranded_));
    }
    if (snapshot_is_new_) {
      TRUSS_TRY(snap::Snapshotter(env_.files, env_.logger, dir_.snap).save(snapshot_));
    }
    wal::Rewrite contents{*log_.identity, {base(), std::nullopt}, kept_, hard_state()};
    if (db_.meta.conf_state && !snapshot_.empty()) {
      contents.snapshot.conf_state = snapshot_.metadata.conf_state;
    }
    std::vector<wal::SegmentName> keep = log_.corrupt_segments;
    if (has_lost()) keep = wal::list_segments(env_.files, dir_.wal).value_or(keep);
    if (has_lost() && !log_.corrupt_segments.empty()) {
      const std::uint64_t first = log_.corrupt_segments.front().sequence;
      std::erase_if(keep, [&](const wal::SegmentName& name) { return name.sequence < first; });
    }
    return wal::rewrite(env_.files, dir_.wal, contents, keep);
  }

  std::string lost_text() const {
    const std::string end = std::to_string(kept_end().index.value());
    if (!log_.end_known) return "any entries after " + end + " are lost";
    return lost_entries_text(kept_end().index, stranded_, log_.last.index);
  }

  std::string fsck_command() const {
    return "walctl fsck " + (config_.wal_dir.empty() ? "" : "--wal-dir " + config_.wal_dir + " ") +
           config_.data_dir;
  }

  std::string replace_advice() const {
    return "if the rest of the cluster is healthy, move " + config_.data_dir +
           (config_.wal_dir.empty() ? "" : " and " + config_.wal_dir) +
           " aside and start the member with --rejoin; otherwise run `" + fsck_command() + "`";
  }

  Unexpected ask_for_database(const std::string& why) const {
    return refuse(why + "; " + replace_advice(), kNeedsPeerDatabase);
  }

  Unexpected refuse(const std::string& why, Code code = Code::kCorruption) const {
    return fail(code, log_.corruption + "; nothing was changed: " + why);
  }

  const DataDir& dir_;
  const Config& config_;
  const Environment& env_;
  const DbSummary db_;
  const std::optional<std::uint64_t> db_txid_;
  const bool db_is_foreign_;
  const raft::Index applied_;
  bool gives_up_;  ///< the member may start without its lost entries
  wal::Salvage log_;
  raft::Snapshot snapshot_;  ///< the new WAL begins after it; empty for the first entry
  bool snapshot_is_new_ = false;
  bool only_bootstrap_ = false;        ///< the new WAL holds exactly the bootstrap entries
  std::vector<raft::Entry> kept_;      ///< consecutive entries after the snapshot
  std::vector<raft::Entry> stranded_;  ///< entries after the first gap
};

}  // namespace

Result<Verdict> examine_and_repair_wal(const DataDir& dir, const Config& config,
                                       const Environment& env, Executor& helper, RepairDesk& desk) {
  Result<Verdict> verdict = examine(dir, config, env.files, helper);
  if (verdict && !verdict->wal_in_doubt) return verdict;
  // This also fails if another process uses the directory.
  auto db = read_starting_db(dir, config, env.files);
  if (!db) return verdict;
  // Another program may have moved the WAL without recording that.
  const bool knows_location = !db->foreign && !wal::read_sync_record(env.files, dir.wal);
  const auto deleted = knows_location ? identity_of_deleted_wal(dir, env) : std::nullopt;
  if (!deleted && !exists(env.files, dir.wal)) return verdict;
  TRUSS_ASSIGN(const bool interrupted, wal::finish_rewrite(env.files, dir.wal));
  if (interrupted) return examine_and_repair_wal(dir, config, env, helper, desk);
  // An intact WAL must not be rewritten to fit a database that came from somewhere else.
  if (!verdict &&
      !check_database_belongs(db->summary, survey_wal(env.files, dir.wal), dir, env.files)) {
    return verdict;
  }
  WalRepair repair(dir, config, env, *std::move(db));
  const Result<bool> corrupt = deleted ? repair.diagnose_deleted(*deleted) : repair.diagnose();
  if (!corrupt && verdict) return Unexpected(corrupt.error());
  if (corrupt != true || (repair.accept_copy() && verdict)) return verdict;
  TRUSS_TRY(repair.run(desk));
  verdict = examine(dir, config, env.files, helper);
  if (verdict) verdict->wal_repaired = true;
  return verdict;
}

}  // namespace truss::server
