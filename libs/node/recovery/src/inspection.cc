#include "truss/recovery/inspection.h"

#include <algorithm>
#include <cerrno>

#include "truss/apply/v2_keys.h"
#include "truss/bolt/verify.h"
#include "truss/cluster/revision_bump.h"
#include "truss/recovery/commit_proof.h"
#include "truss/recovery/database_view.h"
#include "truss/recovery/known_peers.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/wal_coverage.h"
#include "truss/recovery/wal_location.h"
#include "truss/snap/snapshotter.h"
#include "truss/wal/takeover.h"

/// inspect_directory() first tries examine(), which is enough for an intact directory. If that
/// fails or finds an anomaly in the WAL, Inspector::run() gathers further facts in this order:
/// 1. Whether another process uses the directory, or a rewrite of the WAL was interrupted.
/// 2. What is left of the WAL, and whether a new WAL would repair it.
/// 3. Whether the database belongs to this WAL, and where the database is corrupt.
/// 4. Whether the limit on repairs allows another one.
///
/// A database is "foreign" if another program, such as etcd, has written it last. The sync record
/// `wal/last-sync` says how far the WAL was synced (see docs/decisions/0023-wal-repair.md), and it
/// is "stale" if another program has run since it was written. The "takeover" is the end of the log
/// at which Truss took over from etcd. `found.opening` is the plan for opening the files without a
/// repair, or why that fails.
namespace truss::recovery {
namespace {

/// If the WAL is corrupt too, the database may need a second repair after that of the WAL.
constexpr int kMaxDatabaseRepairs = 2;

/// The state of the database that a start would use. Most of its leaves are not verified yet.
struct StartingDb {
  DbSummary summary{};
  std::optional<std::uint64_t> txid{};  ///< nullopt if there is nothing to verify
  bool older = false;                   ///< the newest transaction is corrupt

  bool is_foreign() const { return summary.foreign && !older; }
};

Result<StartingDb> read_starting_db(const DataDir& dir, const Settings& config, FileSystem& files) {
  if (!exists(files, dir.db)) return StartingDb();
  TRUSS_ASSIGN(const auto root,
               bolt::find_sound_root(files, dir.db, config.processors, config.map_populate));
  TRUSS_ASSIGN(DbSummary summary, read_db_summary(files, dir.db, root.meta.txid));
  return StartingDb{std::move(summary), root.meta.txid, root.older};
}

/// Whether `log` can be a backup of the history that `sync_record` describes, on which no program
/// has run since. Such a backup ends at or before the takeover, and agrees with the sync record's
/// terms. etcd begins a new term when it runs again, which breaks one of these conditions unless
/// the backup is several terms older than the sync record.
bool is_unused_backup(const wal::Salvage& log, const wal::SyncRecord& sync_record,
                      std::optional<raft::SnapshotMark> takeover) {
  if (!takeover || wal::is_behind(*takeover, log.last) || log.identity != sync_record.identity)
    return false;
  if (log.last.term <= raft::Term(1)) return false;  // A restore has begun another history.
  const raft::Index committed =
      std::min({log.state.commit, log.last.index, sync_record.state.commit});
  const auto own = log.term_at(committed);
  if (!own || sync_record.log.starts.empty()) return true;
  const auto recorded = sync_record.log.term_at(committed);
  return recorded ? *own == *recorded : *own <= sync_record.log.starts.front().term;
}

/// Returns the newest readable snapshot at or below `applied`, or an empty one.
raft::Snapshot covered_snapshot(const DataDir& dir, FileSystem& files, raft::Index applied) {
  NullLogger quiet;
  const auto marks = snap::Snapshotter(files, quiet, dir.snap).list();
  for (const raft::SnapshotMark& mark : marks.value_or(std::vector<raft::SnapshotMark>())) {
    if (mark.index > applied) continue;
    auto snapshot = snap::read_snap_file(files, dir.snap, mark);
    if (snapshot) return *std::move(snapshot);
  }
  return {};
}

/// Gathers the facts that examine() does not supply.
class Inspector {
 public:
  Inspector(const Settings& config, const Services& env, const RecoveryProgress& progress,
            Inspection& found)
      : config_(config),
        env_(env),
        progress_(progress),
        found_(found),
        dir_(config.dir()),
        sync_record_(wal::read_sync_record(env.files, dir_.wal)) {}

  void run() {
    const bool suspect = !found_.opening || found_.opening->wal_in_doubt;
    if (!suspect && !progress_.verify_all) return;
    found_.in_use = is_directory_in_use(dir_, env_.files);
    const auto segments = wal::list_segments(env_.files, dir_.wal);
    found_.rewrite_interrupted = suspect && segments && wal::count_superseded(*segments) > 0;
    if (found_.in_use || found_.rewrite_interrupted) return;
    const Result<StartingDb> db = read_starting_db(dir_, config_, env_.files);
    if (db && suspect && !progress_.start_error && !progress_.wal_rewritten) inspect_wal(*db);
    if (db && is_usable(found_.table_inputs(config_))) verify_for_tool(*db);
    if (is_usable(found_.table_inputs(config_))) return;
    ReplayableWal replayable = replayable_wal(env_.files, dir_.wal, summary(),
                                              found_.stale_record ? std::nullopt : sync_record_);
    found_.is_cut_without_database =
        find_cut_without_database(dir_, env_.files, summary()).has_value();
    // An intact WAL must not be rewritten to fit a database that came from somewhere else.
    if (db && !found_.opening) {
      found_.belongs = check_database_belongs(db->summary, replayable, dir_, env_.files);
    }
    // The old WAL may have the only good copy of a record, so the database is repaired first.
    if (const Result<> verified = found_.wal_repair ? verify(*db) : Result<>(); !verified) {
      found_.wal_repair->obstruct(WalRepair::Obstacle::kDatabaseCorrupt,
                                  "the database is unusable too: " + verified.error().message +
                                      "; " + replace_advice(config_));
    }
    if (progress_.database_repairs < kMaxDatabaseRepairs) inspect_database(std::move(replayable));
    found_.admitted = Quarantine(env_.files, env_.runtime.clock(), config_).admit();
  }

  /// Plans the repair of the WAL for the database `db`. If `db` is to replace a corrupt database,
  /// `salvageable` is the last entry that the corrupt one may contain.
  void inspect_wal(const StartingDb& db, raft::Index salvageable = {}) {
    const raft::Index applied(db.summary.meta.consistent_index);
    WalRepair::Remains remains{{}, db.summary, covered_snapshot(dir_, env_.files, applied)};
    remains.salvageable = salvageable;
    // `member/wal-location` records the member and cluster IDs, but another program may have moved
    // the WAL or changed its IDs without updating that file.
    const auto recorded = db.is_foreign() ? std::nullopt : recorded_identity(dir_, env_);
    const std::vector<Member>& members = db.summary.membership.members;
    if (recorded &&
        (members.empty() || std::ranges::count(members, recorded->node_id, &Member::id) > 0)) {
      remains.recorded_identity = recorded;
    }
    if (!sync_record_ && remains.recorded_identity && identity_of_deleted_wal(dir_, env_)) {
      remains.log.identity = recorded;
      remains.log.end_known = false;
      remains.log.corruption = dir_.wal + ": the WAL is missing";
    } else if (const Result<> read = read_wal(remains.snapshot.metadata.index);
               read || (sync_record_ && has_no_segments())) {
      remains.log = salvage(db);
    } else {
      if (found_.opening) found_.opening = Unexpected(read.error());
      return;
    }
    if (auto proof = proof_of_truncation(db, remains))
      return refuse_truncated(*std::move(proof), std::move(remains));
    add_torn_commit(db, remains.log);
    add_rolled_back_commit(db, remains.log);
    const Result<> keeps_v2_keys = check_v2_keys(remains);
    found_.wal_repair = WalRepair::plan(std::move(remains), config_);
    if (found_.wal_repair && !keeps_v2_keys)
      found_.wal_repair->obstruct(WalRepair::Obstacle::kV2Keys, keeps_v2_keys.error().message);
  }

 private:
  /// A repair may begin the new WAL after the entries or the snapshot that hold v2 keys.
  Result<> check_v2_keys(const WalRepair::Remains& remains) const {
    if (config_.drop_v2_keys) return {};
    TRUSS_TRY(reject_v2_keys(remains.snapshot, dir_.snap));
    const std::span<const raft::Entry> entries(remains.log.entries);
    const auto first =
        std::ranges::upper_bound(entries, remains.snapshot.metadata.index, {}, &raft::Entry::index);
    return reject_v2_keys(std::span(first, entries.end()), dir_.wal);
  }

  /// A sync record is the best evidence, unless etcd has run since, which begins a new term.
  bool has_current_record(const wal::Salvage& log) const {
    return sync_record_ && sync_record_->state.term >= log.state.term;
  }

  /// Marks `log` as corrupt if its apparently torn write has destroyed a committed entry.
  void add_torn_commit(const StartingDb& db, wal::Salvage& log) {
    if (!log.corruption.empty() || config_.unsafe_no_fsync || has_current_record(log) ||
        !commits_torn_entry(summary(), db.summary))
      return;
    log.end_known = false;
    log.corruption = dir_.wal + ": a hard state after unreadable records shows that entry " +
                     std::to_string(summary().state.commit.value()) + " was committed";
  }

  /// Marks `log` as corrupt if it ends before the corrupt transaction that a rollback would
  /// discard.
  void add_rolled_back_commit(const StartingDb& db, wal::Salvage& log) const {
    if (!db.older || !log.corruption.empty() || !log.identity || config_.force_new_cluster ||
        !has_applied_beyond(log.last.index, *log.identity))
      return;
    log.end_known = false;
    log.corruption = dir_.wal + ": the log ends at entry " +
                     std::to_string(log.last.index.value()) + ", but the last transaction of " +
                     dir_.db + " has applied later entries";
  }

  /// Whether the newest readable state of the database lists this member, and is ahead of `end`.
  bool has_applied_beyond(raft::Index end, const wal::Identity& self) const {
    const auto db = last_readable_summary(env_.files, dir_.db);
    return db && db->meta.consistent_index > end.value() &&
           std::ranges::contains(db->membership.members, self.node_id, &Member::id);
  }

  /// Returns the proof that a WAL, whose end seems to be known, has lost committed entries.
  std::optional<std::string> proof_of_truncation(const StartingDb& db,
                                                 const WalRepair::Remains& remains) {
    const wal::Salvage& log = remains.log;
    if (config_.force_new_cluster || has_current_record(log)) return std::nullopt;
    if (!log.end_known && !log.corruption.empty()) return std::nullopt;
    // A member commits its database before it takes a snapshot. A `.snap` file that is ahead of an
    // intact database is therefore a leftover, as when a backup was copied over the directory.
    const bool intact_db =
        db.summary.meta.consistent_index > 0 && !db.older && remains.salvageable == raft::Index();
    std::optional<std::string> proof;
    if (log.end_known && (!intact_db || (!summary().faults.empty() && !log.corruption.empty())))
      proof = find_later_commit(dir_, env_.files, summary(), log, db.summary);
    if (proof || config_.unsafe_no_fsync) return proof;
    return find_cut_without_database(dir_, env_.files, summary());
  }

  /// Plans a repair that is never written, and only says what --force-new-cluster would keep.
  void refuse_truncated(std::string proof, WalRepair::Remains remains) {
    remains.log.corruption = std::move(proof);
    remains.log.end_known = false;
    // The repair of the database decides whether the WAL can rebuild it despite its snapshots.
    if (remains.db.meta.consistent_index == 0) remains.log.snapshots.clear();
    found_.wal_repair = WalRepair::plan(std::move(remains), config_);
    found_.wal_repair->obstruct(WalRepair::Obstacle::kNoCopy, replace_advice(config_));
  }

  /// A segment that is listed but cannot be opened, such as a dangling link, is not lost.
  bool has_no_segments() const {
    const auto names = wal::inspect::segments_of(env_.files, dir_.wal);
    return !names && names.error().code == Code::kNotFound;
  }

  /// An inspection scans the WAL at most once. After an error, the summary is empty.
  Result<> read_wal(std::optional<raft::Index> salvage_from) {
    summary_ = WalSummary();
    summary_->dir = dir_.wal;
    TRUSS_ASSIGN(summary_, summarize_wal(env_.files, dir_.wal, salvage_from));
    return {};
  }

  const WalSummary& summary() {
    if (!summary_) (void)read_wal(std::nullopt);
    return *summary_;
  }

  /// Returns what is left of the WAL, and decides whether the sync record is stale. A member adds
  /// checksums to a foreign database before it acknowledges anything, so the sync record is older
  /// than such a database, and may describe an abandoned history. The sync record is then used only
  /// if:
  /// - the WAL alone does not show its member ID or its end, or
  /// - this member alone may have been restored from a backup (`restored_backup`).
  wal::Salvage salvage(const StartingDb& db) {
    if (sync_record_ && (db.is_foreign() || found_.stale_record)) {
      if (auto log = salvage_without_record(summary())) {
        const bool ahead = wal::is_behind(log->last, sync_record_->log.last());
        found_.restored_backup =
            ahead && !found_.stale_record && !progress_.cluster_rolled_back &&
            !config_.force_new_cluster && db.summary.membership.members.size() > 1 &&
            is_unused_backup(*log, *sync_record_, wal::read_takeover(env_.files, dir_.wal));
        found_.stale_record = !found_.restored_backup;
        found_.record_is_ahead = found_.stale_record && ahead;
        if (found_.stale_record) return *std::move(log);
      } else {
        found_.stale_record = false;
      }
    }
    return wal::salvage(summary(), sync_record_);
  }

  /// Verifies every page of the state.
  Result<> verify(const StartingDb& state) const {
    if (!state.txid) return {};
    bolt::Options options;
    options.read_only = true;
    options.txid = *state.txid;
    TRUSS_ASSIGN(const auto file, env_.files.open(dir_.db, {}));
    TRUSS_ASSIGN(const auto db, bolt::DB::open(env_.files, dir_.db, options));
    TRUSS_ASSIGN(const bolt::Tx tx, db->begin_read());
    std::vector<bolt::Corruption> corrupt = bolt::verify(tx, file.get());
    if (!corrupt.empty()) return fail(Code::kCorruption, corruption_of(std::move(corrupt)).summary);
    if (progress_.undecodable && !state.older) return fail(Code::kCorruption, undecodable_text());
    return {};
  }

  void verify_for_tool(const StartingDb& db) {
    if (!progress_.verify_all || !found_.opening->received_db.empty()) return;
    if (const Result<> loaded = verify(db); !loaded) found_.opening = Unexpected(loaded.error());
  }

  /// Sets `database_fault` if the database needs a repair and the member's ID is known.
  void inspect_database(ReplayableWal replayable) {
    if (!replayable.identity && wal::has_wal(env_.files, dir_.wal)) {
      replayable.identity = recorded_identity(dir_, env_);
    }
    if (!replayable.identity) return;
    DatabaseFault fault;
    fault.needs_peer_state =
        found_.wal_repair && found_.wal_repair->obstacle() == WalRepair::Obstacle::kDatabaseTooOld;
    // The repair of a corrupt WAL records a loss itself, unless a peer's state replaces that WAL.
    const bool hides_loss = replayable.intact || fault.needs_peer_state;
    if (fault.needs_peer_state) replayable.intact = false;
    fault.peers = known_peers(dir_, config_, env_.files, replayable);
    std::optional<DatabaseCorruption> damage = find_corruption(replayable);
    if (!damage && fault.needs_peer_state && !fault.peers.empty()) {
      damage = DatabaseCorruption{dir_.db + ": the database is too old to repair the corrupt WAL"};
    }
    if (!damage && !progress_.undecodable) return;
    if (const auto newest = read_db_summary(env_.files, dir_.db); newest && found_.belongs) {
      found_.belongs = check_database_belongs(*newest, replayable, dir_, env_.files);
    }
    raft::Index end = replayable.last;
    for (const raft::SnapshotMark& mark : replayable.snapshots) end = std::max(end, mark.index);
    fault.proves_lost_end = hides_loss && !config_.force_new_cluster &&
                            !std::ranges::all_of(fault.peers, &Member::is_learner) &&
                            has_applied_beyond(end, *replayable.identity);
    fault.trusts_own_file = damage.has_value();
    fault.damage = damage.value_or(DatabaseCorruption{undecodable_text()});
    fault.wal = std::move(replayable);
    found_.database_fault = std::move(fault);
  }

  /// Returns nullopt if the database is usable, or if it fails for a reason other than corruption.
  std::optional<DatabaseCorruption> find_corruption(const ReplayableWal& wal) const {
    auto found = bolt::verify_file(env_.files, dir_.db);
    if (!found) {
      const Error& error = found.error();
      if (error.code == Code::kNotFound) {
        // An ordinary start replays such a WAL, so something else has failed.
        if (wal.has_first_segment && wal.snapshots.empty()) return std::nullopt;
        return DatabaseCorruption{dir_.db + ": the database is missing"};
      }
      if (error.code != Code::kCorruption && error.sys_errno != EIO) return std::nullopt;
      return DatabaseCorruption{error.message};
    }
    if (!found->empty()) return corruption_of(*std::move(found));
    const auto views = DatabaseView::of_file(env_.files, dir_.db);
    if (views.empty()) return DatabaseCorruption{dir_.db + ": the bucket meta cannot be decoded"};
    if (env_.files.stat(dir_.db).value_or(FileInfo()).size < views.front()->state().size_bytes) {
      return DatabaseCorruption{dir_.db + ": the file is truncated"};
    }
    if (const auto root = bolt::find_sound_root(env_.files, dir_.db);
        !root && root.error().code == Code::kCorruption) {
      return DatabaseCorruption{root.error().message};
    }
    const std::uint64_t index = views.front()->state().index;
    if (!wal.intact || wal.snapshots.empty() ||
        WalCoverage(wal, dir_, env_.files).replays_from(index)) {
      return std::nullopt;
    }
    return DatabaseCorruption{dir_.db + ": the database's consistent index " +
                              std::to_string(index) +
                              " is older than every snapshot from which the WAL can be replayed"};
  }

  std::string undecodable_text() const { return dir_.db + ": the records cannot be decoded"; }

  const Settings& config_;
  const Services& env_;
  const RecoveryProgress progress_;
  Inspection& found_;
  const DataDir dir_;
  const std::optional<wal::SyncRecord> sync_record_;
  std::optional<WalSummary> summary_;
};

TableInputs::Opening kind_of(const Result<OpenPlan>& opening) {
  using enum TableInputs::Opening;
  if (!opening) return kFails;
  if (!opening->received_db.empty()) return kReceivedDatabase;
  if (opening->root && opening->root->older) return kPreviousTransaction;
  return opening->db_exists ? kOrdinary : kWithoutDatabase;
}

TableInputs::Wal kind_of(const std::optional<WalRepair>& repair) {
  using enum TableInputs::Wal;
  if (!repair) return kNeedsNoRepair;
  if (repair->obstacle() == WalRepair::Obstacle::kNone)
    return repair->has_lost() ? kLostEntries : kCovered;
  return repair->obstacle() == WalRepair::Obstacle::kNoCopy ? kNoCopy : kUnrepairable;
}

}  // namespace

bool is_directory_in_use(const DataDir& dir, FileSystem& files) {
  const auto locked = [&](const std::string& path, LockKind kind) {
    const auto file = files.open(path, {.write = true});
    const Result<> lock = file ? (*file)->try_lock(kind, true) : Result<>();
    return !lock && lock.error().code == Code::kUnavailable;
  };
  const auto segments = wal::list_segments(files, dir.wal);
  return locked(dir.db, LockKind::kFlock) ||
         (segments && locked(join_path(dir.wal, segments->back().file_name()), LockKind::kOfd));
}

std::optional<wal::Salvage> salvage_without_record(const WalSummary& summary) {
  wal::Salvage log = wal::salvage(summary, std::nullopt);
  return log.identity && log.end_known ? std::optional(std::move(log)) : std::nullopt;
}

TableInputs Inspection::table_inputs(const Settings& config) const {
  return {.opening = kind_of(opening),
          .wal = kind_of(wal_repair),
          .marker = marker,
          .in_use = in_use,
          .rewrite_interrupted = rewrite_interrupted,
          .record_is_ahead = record_is_ahead,
          .restored_backup = restored_backup,
          .foreign_database = !belongs,
          .corrupt_database = database_fault.has_value(),
          .repairs_used_up = !admitted,
          .auto_repair = config.auto_repair,
          .force_new_cluster = config.force_new_cluster,
          .lost_commit = lost_commit.has_value()};
}

Error rejection_for(Case row, const Inspection& found, const Settings& config) {
  switch (row) {
    case Case::kLostCommit:
      return {Code::kFailedPrecondition, lost_commit_advice(*found.lost_commit, config.dir())};
    case Case::kWiped:
      return {Code::kFailedPrecondition,
              lost_data_advice(config, found.opening->identity.node_id) +
                  ". If this directory is meant to replace the whole old cluster, start the member "
                  "once with --force-new-cluster " +
                  cluster::kRevisionBumpFlags + ", or stop the old members and delete " +
                  config.dir().lost_data()};
    case Case::kForeignDatabase:
      return found.belongs.error();
    case Case::kRepairLimit:
      if (can_rewrite(found.table_inputs(config))) return found.admitted.error();
      return {Code::kCorruption,
              found.database_fault->damage.summary + "; " + found.admitted.error().message};
    case Case::kRepairOff:
      if (!found.wal_repair) return found.opening.error();
      return found.wal_repair->refusal("--auto-repair is off; turn it on, or run `" +
                                       fsck_command(config) + "`");
    case Case::kNoCopy:
    case Case::kUnrepairableWal:
      return found.wal_repair->refusal();
    default:
      return found.opening ? explain_lock(config.dir().wal, {Code::kUnavailable, ""})
                           : found.opening.error();
  }
}

Inspection usable_after(const Inspection& found, const wal::Identity& identity) {
  Inspection after{OpenPlan(), found.marker};
  after.opening->identity = identity;
  after.opening->db_exists = true;
  return after;
}

Inspection inspect_directory(const Settings& config, const Services& env,
                             const RecoveryProgress& progress) {
  // Without syncs, the sync record is not maintained, so its resume point could not be withdrawn.
  const bool reads_all = progress.verify_all || progress.wal_rewritten ||
                         progress.database_repairs > 0 || config.force_new_cluster ||
                         config.unsafe_no_fsync;
  const WalExtent extent = reads_all ? WalExtent::kAll : WalExtent::kNeeded;
  Inspection found{progress.start_error ? Unexpected(*progress.start_error)
                                        : examine(config.dir(), config, env.files, extent)};
  if (const auto loss = load_lost_data(env.files, config).value_or(std::nullopt)) {
    found.marker = loss->kind == LostData::Kind::kWiped ? TableInputs::Marker::kWiped
                                                        : TableInputs::Marker::kBehind;
  }
  if (auto proof = load_lost_commit(env.files, config.dir());
      proof && applies_to(*proof, found.opening)) {
    found.lost_commit = std::move(proof);
  }
  Inspector(config, env, progress, found).run();
  return found;
}

/// Predicts the inspection that would follow a repair of the database to `state`.
Inspection inspect_after_repair(const Inspection& found, const DatabaseState& state,
                                const Settings& config, const Services& env) {
  const DatabaseFault& fault = *found.database_fault;
  const std::string path = config.dir().db;
  const auto corrupt = read_db_summary(env.files, path);
  StartingDb db{corrupt.value_or(DbSummary())};
  const bool unreadable = !corrupt && env.files.stat(path).value_or(FileInfo()).size > 0;
  const raft::Index salvageable(unreadable ? UINT64_MAX : db.summary.meta.consistent_index);
  if (db.summary.meta.consistent_index != state.index) {
    db.summary.meta.consistent_index = state.index;
    db.summary.meta.term = state.term;
    db.summary.foreign = false;
  }
  if (db.summary.membership.members.empty()) {
    // Only the repaired file would show its member list, so the one in the WAL stands in for it.
    db.summary.membership.members = fault.peers;
    db.summary.membership.members.push_back({.id = fault.wal.identity->node_id});
  }
  Inspection after = usable_after(found, *fault.wal.identity);
  after.stale_record = found.stale_record;
  Inspector(config, env, {}, after).inspect_wal(db, salvageable);
  return after;
}

}  // namespace truss::recovery
