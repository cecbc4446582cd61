#include "truss/recovery/opening.h"

#include <algorithm>
#include <cerrno>

#include "truss/apply/database_membership.h"
#include "truss/apply/log_request.h"
#include "truss/apply/v2_keys.h"
#include "truss/bolt/bolt.h"
#include "truss/common/mapping_faults.h"
#include "truss/common/visible_text.h"
#include "truss/recovery/commit_proof.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/recovery/wal_coverage.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/resume.h"
#include "truss/wal/salvage.h"
#include "truss/wal/segment.h"

/// examine() chooses the database's root, reads the WAL, chooses the snapshot and the compatibility
/// level, and finally checks that the WAL and the database fit together (see check_log()). A root
/// is one of the two committed states that a bolt file holds. A database "covers" a snapshot if its
/// consistent index is at least the snapshot's index.
namespace truss::recovery {
namespace {

constexpr std::uint64_t kMaxSnapBytes = std::uint64_t{512} << 20;
/// The advice for an unusable data directory, which may still be the last copy of the data.
constexpr const char* kReplaceOrRecover =
    "if the rest of the cluster is healthy, replace this member (see docs/guides/membership.md); "
    "otherwise keep the data directory, which may be the last copy, and see "
    "docs/guides/disaster-recovery.md";

Unexpected refuse(const std::string& path, const std::string& why) {
  return fail(Code::kFailedPrecondition, path + ": " + why);
}

/// Plans to replace the current database with the one that was received with `snapshot`.
Result<> take_received(const std::string& path, const raft::Snapshot& snapshot, FileSystem& files,
                       OpenPlan& plan) {
  TRUSS_ASSIGN(plan.db, read_db_summary(files, path));
  if (plan.db.meta.consistent_index < snapshot.metadata.index.value()) {
    return refuse(
        path, "the database's consistent index " + std::to_string(plan.db.meta.consistent_index) +
                  " is older than its snapshot at index " +
                  std::to_string(snapshot.metadata.index.value()) + "; " + kReplaceOrRecover);
  }
  plan.received_db = path;
  plan.db_exists = true;
  return {};
}

/// Returns the snapshot of `record` from its `.snap` file. If that file is missing, is corrupt,
/// belongs to another user or has no v2 data, the result has no data, provided that `db` can supply
/// the membership.
Result<std::optional<raft::Snapshot>> recorded_snapshot(const DataDir& dir, FileSystem& files,
                                                        const wal::SnapshotRecord& record,
                                                        const DbSummary& db) {
  const std::string path = join_path(dir.snap, snap::snap_file_name(record.mark));
  if (exists(files, path)) {
    const auto bytes = read_file(files, path, kMaxSnapBytes);
    if (!bytes && bytes.error().sys_errno != EACCES) return Unexpected(bytes.error());
    auto snapshot = snap::decode_snap_file(bytes ? ByteView(*bytes) : ByteView());
    if (snapshot && !snapshot->data.empty()) return std::optional(*std::move(snapshot));
  }
  if (!replaces_snap_file(db, record)) return std::optional<raft::Snapshot>();
  return std::optional(
      raft::Snapshot{.metadata = {*record.conf_state, record.mark.index, record.mark.term}});
}

/// Returns the snapshot that choose_snapshot() will probably choose, without reading the WAL.
raft::SnapshotMark likely_snapshot(const DataDir& dir, FileSystem& files, const DbSummary& db) {
  raft::SnapshotMark newest;
  for (const std::string& name : files.list(dir.snap).value_or(std::vector<std::string>())) {
    const auto mark = snap::parse_snap_file_name(name);
    if (mark && mark->index.value() <= db.meta.consistent_index) newest = std::max(newest, *mark);
  }
  return newest;
}

/// Chooses the newest usable snapshot that the WAL records and that the database, or one received
/// with the snapshot, covers.
Result<> choose_snapshot(const DataDir& dir, FileSystem& files,
                         std::vector<wal::SnapshotRecord> records, OpenPlan& plan) {
  if (!exists(files, dir.snap)) return {};
  std::ranges::sort(records, [](const auto& a, const auto& b) { return a.mark > b.mark; });
  for (const wal::SnapshotRecord& record : records) {
    const raft::SnapshotMark& mark = record.mark;
    if (mark.index == raft::Index{}) continue;
    const std::string received = received_db_path(dir.snap, mark.index);
    const bool covered = mark.index.value() <= plan.db.meta.consistent_index;
    if (covered || exists(files, received)) {
      const DbSummary db =
          covered ? plan.db : read_db_summary(files, received).value_or(DbSummary());
      TRUSS_ASSIGN(plan.snapshot, recorded_snapshot(dir, files, record, db));
    }
    if (plan.snapshot) {
      return covered ? Result<>() : take_received(received, *plan.snapshot, files, plan);
    }
    if (!covered) plan.unreached = std::max(plan.unreached, mark);
  }
  return {};
}

/// Checks that a WAL which no longer begins at entry 1 has a snapshot that the database covers.
Result<> check_reach(const DataDir& dir, FileSystem& files, const OpenPlan& plan) {
  if (plan.snapshot) return {};
  TRUSS_ASSIGN(const auto segments, wal::list_segments(files, dir.wal));
  if (segments.front().first_index == raft::Index{}) return {};
  return refuse(
      dir.db,
      "the database's consistent index " + std::to_string(plan.db.meta.consistent_index) +
          " is older than every snapshot from which the WAL can be replayed (first segment " +
          segments.front().file_name() +
          "); put back the database that belongs to this directory, or restore from a snapshot");
}

Result<> check_entry(const DataDir& dir, const raft::Entry& entry) {
  const auto where = [&] {
    return "log entry " + std::to_string(entry.index.value()) + " of term " +
           std::to_string(entry.term.value());
  };
  if (entry.type == raft::EntryType::kConfChangeV2) {
    return refuse(dir.wal, where() +
                               " is a joint membership change, which no etcd release writes; check "
                               "the directory with `walctl fsck`");
  }
  if (entry.type != raft::EntryType::kNormal || entry.data.empty()) return {};
  const auto request = decode_log_request(entry.data.view());
  if (!request) return refuse(dir.wal, where() + ": " + request.error().message);
  return {};
}

/// Checks that the WAL contains every applied entry. Otherwise new entries would reuse the lost
/// indexes, and the member would skip them as already applied.
Result<> check_end(const DataDir& dir, const wal::ReadResult& log, raft::SnapshotMark from,
                   const OpenPlan& plan) {
  const raft::Index last = log.entries.empty() ? from.index : log.entries.back().index;
  if (plan.db.meta.consistent_index <= last.value()) return {};
  return refuse(dir.wal, "the log ends at entry " + std::to_string(last.value()) + ", but " +
                             dir.db + " has applied entry " +
                             std::to_string(plan.db.meta.consistent_index) +
                             "; put the missing log files back, or restore from a snapshot");
}

/// Checks that the WAL's entry at the applied index is the one that the database has applied. A
/// database from a peer comes with a `.snap` file, whose term can contradict an uncommitted entry.
Result<> check_applied_entry(const DataDir& dir, FileSystem& files, const wal::ReadResult& log,
                             const OpenPlan& plan) {
  const raft::Index applied(plan.db.meta.consistent_index);
  const auto own = std::ranges::lower_bound(log.entries, applied, {}, &raft::Entry::index);
  if (applied <= log.hard_state.commit || own == log.entries.end() || own->index != applied ||
      own->term == raft::Term(plan.db.meta.term)) {
    return {};
  }
  const raft::SnapshotMark mark = likely_snapshot(dir, files, plan.db);
  if (mark.index != applied || mark.term == own->term) return {};
  return refuse(dir.wal, "the uncommitted entry " + std::to_string(applied.value()) + " has term " +
                             std::to_string(own->term.value()) + ", but " + dir.db +
                             " has applied an entry of term " + std::to_string(mark.term.value()) +
                             " at that index; " + kReplaceOrRecover);
}

/// `plan.unreached` is the newest snapshot that no database covers. Checks that the WAL contains
/// its entry, which it does if this member took that snapshot itself. The entries before a snapshot
/// from a leader exist only in the database that came with it.
Result<> check_unreached(const DataDir& dir, const wal::ReadResult& log, const OpenPlan& plan) {
  const raft::SnapshotMark& mark = plan.unreached;
  const auto covers = [&](const raft::Entry& entry) {
    return entry.index == mark.index && entry.term == mark.term;
  };
  if (mark.index == raft::Index{} || std::any_of(log.entries.begin(), log.entries.end(), covers)) {
    return {};
  }
  return refuse(
      dir.db,
      "the database's consistent index " + std::to_string(plan.db.meta.consistent_index) +
          " is older than the snapshot received at index " + std::to_string(mark.index.value()) +
          ", and " + snap::snap_file_name(mark) + " or " + snap::snap_db_file_name(mark.index) +
          " is missing or corrupt; put the files back if you have them; " + kReplaceOrRecover);
}

/// Checks that the database has resulted from this WAL. That reads the WAL a second time, so it is
/// done only if the database does not list this member or has applied no entry after the bootstrap.
Result<> check_origin(const DataDir& dir, FileSystem& files, const wal::ReadResult& log,
                      const OpenPlan& plan) {
  const std::vector<Member>& members = plan.db.membership.members;
  const std::uint64_t applied = plan.db.meta.consistent_index;
  const bool unlisted =
      !members.empty() && std::ranges::count(members, plan.identity.node_id, &Member::id) == 0;
  const bool at_bootstrap =
      plan.snapshot ? plan.start() == raft::SnapshotMark{raft::Index(applied), raft::Term{1}}
                    : applied > 0 && applied <= log.entries.size() &&
                          log.entries[applied - 1].term == raft::Term{1};
  const bool lacks_index = plan.db_exists && applied == 0;
  if (!plan.received_db.empty() || (!unlisted && !at_bootstrap && !lacks_index)) return {};
  return check_database_belongs(plan.db, replayable_wal(files, dir.wal), dir, files);
}

/// Whether a file names an entry after the end of the WAL, while the WAL is torn or the database is
/// lost or corrupt, or whether a torn WAL has no database. The inspection then decides whether
/// entries are lost (see commit_proof.h).
bool may_be_truncated(const DataDir& dir, FileSystem& files, const wal::ReadResult& log,
                      const OpenPlan& plan) {
  const bool damaged = log.report.stray_bytes > 0 || plan.db.meta.consistent_index == 0 ||
                       (plan.root && plan.root->older);
  if (damaged && highest_index_outside_wal(dir, files) > log.report.last_index) return true;
  return log.report.stray_bytes > 0 &&
         (is_database_missing(dir, files) ||
          commits_torn_entry(summarize_wal(files, dir.wal).value_or(WalSummary()), plan.db));
}

Result<> check_log(const DataDir& dir, const Settings& config, FileSystem& files,
                   wal::ReadResult& log, OpenPlan& plan) {
  if (log.metadata.empty()) {
    return refuse(dir.wal,
                  "the log has no metadata record because its first file is empty or truncated; "
                  "put the original files back, or restore from a snapshot");
  }
  TRUSS_ASSIGN(plan.identity, wal::decode_identity(log.metadata));
  const auto record = wal::read_sync_record(files, dir.wal);
  plan.wal_in_doubt = !log.report.findings.empty() || (record && wal::may_lack(log, *record));
  if (!record || record->state.term < log.hard_state.term)
    plan.wal_in_doubt |= may_be_truncated(dir, files, log, plan);
  TRUSS_TRY(check_unreached(dir, log, plan));
  TRUSS_TRY(check_end(dir, log, plan.start(), plan));
  TRUSS_TRY(check_applied_entry(dir, files, log, plan));
  TRUSS_TRY(check_origin(dir, files, log, plan));
  for (const raft::Entry& entry : log.entries) {
    if (entry.index.value() > plan.db.meta.consistent_index) {
      TRUSS_TRY(check_entry(dir, entry));
    }
  }
  TRUSS_TRY(raise_level(config.compat, log.entries, dir.wal, plan));
  if (config.drop_v2_keys) return {};
  return reject_v2_keys(log.entries, dir.wal);
}

Result<> check_pieces(const DataDir& dir, FileSystem& files, OpenPlan& plan) {
  if (!wal::has_wal(files, dir.wal)) {
    return refuse(dir.wal,
                  "there is no log, but " + dir.db +
                      " exists; set --wal-dir to the directory that holds the write-ahead log, and "
                      "check that its volume is mounted. If the log is lost and the rest of the "
                      "cluster is healthy, run `mv " +
                      shell_word(dir.member) + " " + shell_word(dir.member) +
                      ".old` and start this member with --rejoin; otherwise "
                      "restore from a snapshot. If this member has never started successfully, you "
                      "can move the data directory aside and start the member again");
  }
  plan.db_exists = exists(files, dir.db);
  return {};
}

/// A missing database is rebuilt by replaying the whole WAL, as in etcd. That is not possible if
/// the WAL refers to a snapshot: a restored or received database held keys that no entry has.
/// `walctl repair` writes a WAL without such references if it can prove that the WAL is complete.
Result<> check_rebuildable(const DataDir& dir, const std::vector<wal::SnapshotRecord>& snapshots,
                           const OpenPlan& plan) {
  if (plan.db_exists) return {};
  const auto is_real = [](const auto& record) { return record.mark.index > raft::Index{}; };
  if (std::none_of(snapshots.begin(), snapshots.end(), is_real)) return {};
  return refuse(dir.db, "the database is missing, but the log in " + dir.wal +
                            " refers to snapshots; put the file back, or restore from a snapshot");
}

}  // namespace

wal::ReadLimits read_limits(const Settings& config, CompatLevel level) {
  // Only the database shows whether the sync record and a later snapshot count; see check_log().
  return {.max_record_bytes = level == CompatLevel::k34 ? wal::k34RecordLimitBytes : 0,
          .refuse_synced_hole = !config.unsafe_no_fsync,
          .check_completeness = false};
}

namespace {

/// etcd 3.5 takes the cluster version from the `.snap` file, in which a restore leaves none, and it
/// ignores the storage version. It therefore opens a freshly restored snapshot of 3.6 or 3.7.
/// MembershipApplier::attach() removes both versions from the database with the first new entry.
void forget_restored_versions(OpenPlan& plan) {
  DbSummary& db = plan.db;
  if (db.meta.consistent_index > plan.snapshot->metadata.index.value()) return;
  if (!decide_level({}, db, "", "")) return;  // The data is from an unknown release.
  db.meta.storage_version.reset();
  db.membership.cluster_version.clear();
}

/// Examines the WAL and the `.snap` files. `plan` must already describe the database.
Result<> examine_rest(const DataDir& dir, const Settings& config, FileSystem& files,
                      OpenPlan& plan) {
  const raft::SnapshotMark likely = likely_snapshot(dir, files, plan.db);
  TRUSS_ASSIGN(wal::WholeLog whole, plan.wal_skipped_to
                                        ? wal::read_log_after(files, dir.wal, *plan.wal_skipped_to,
                                                              likely, config.wal_min_skipped_bytes)
                                        : wal::read_whole_log(files, dir.wal, likely));
  TRUSS_TRY(choose_snapshot(dir, files, whole.snapshots, plan));
  TRUSS_TRY(check_rebuildable(dir, whole.snapshots, plan));
  TRUSS_TRY(check_reach(dir, files, plan));
  std::string version;
  if (plan.snapshot && !plan.snapshot->data.empty()) {
    if (!config.drop_v2_keys) TRUSS_TRY(reject_v2_keys(*plan.snapshot, dir.snap));
    TRUSS_ASSIGN(const auto document,
                 snap::parse_v2_store(plan.snapshot->data.view(), snap::V2Keys::kIgnore));
    version = document.version;
    if (version.empty() && config.compat == CompatLevel::k35) forget_restored_versions(plan);
  }
  TRUSS_ASSIGN(plan.level,
               decide_level(config.compat, plan.db, version, plan.db_exists ? dir.db : dir.wal));
  plan.level_known = config.compat || plan.db.meta.storage_version || !version.empty() ||
                     !plan.db.membership.cluster_version.empty();
  // The read above collected the entries after `likely`. If they are unusable, the WAL is read
  // again, except after a partial read, where the missing `plan.log` ends examine_needed().
  if (whole.contents && plan.start() == likely) {
    TRUSS_TRY(check_log(dir, config, files, *whole.contents, plan));
    if (!plan.wal_in_doubt) plan.log = std::move(whole.contents);
    return {};
  }
  if (plan.wal_skipped_to) return {};
  whole.contents.reset();
  const wal::ReadLimits limits = read_limits(config, plan.level);
  TRUSS_ASSIGN(wal::ReadResult log, wal::read_log(files, dir.wal, plan.start(), limits));
  return check_log(dir, config, files, log, plan);
}

/// Reads a small database into the page cache. One sequential pass takes fewer operations than the
/// scattered reads of the start and of the first requests. Those reads report any error.
void preload_small_database(const std::string& path, FileSystem& files) {
  constexpr std::uint64_t kMaxPreloadedBytes = 256 << 20;
  const auto file = files.open(path, {});
  const std::uint64_t bytes = file ? (*file)->size().value_or(0) : 0;
  if (bytes == 0 || bytes > kMaxPreloadedBytes) return;
  if (const auto mapping = (*file)->map(bytes, {})) (void)is_readable(**file, **mapping, bytes);
}

Result<StartingRoot> find_starting_root(const DataDir& dir, const Settings& config,
                                        FileSystem& files) {
  if (config.map_populate) preload_small_database(dir.db, files);
  // A member that is recovered by force has no peer to repair it later, so it verifies everything.
  const auto checkpoint = uses_checkpoint(config) && !config.force_new_cluster
                              ? mvcc::load_checkpoint(files, dir.checkpoint(), dir.db)
                              : fail(Code::kNotFound, "");
  if (checkpoint) return StartingRoot{checkpoint->root, checkpoint};
  TRUSS_ASSIGN(bolt::SoundRoot root, bolt::find_sound_root(files, dir.db, config.processors));
  return StartingRoot{std::move(root), checkpoint};
}

Result<OpenPlan> examine_from(std::uint64_t txid, OpenPlan plan, const DataDir& dir,
                              const Settings& config, FileSystem& files) {
  TRUSS_ASSIGN(plan.db, read_db_summary(files, dir.db, txid));
  TRUSS_TRY(examine_rest(dir, config, files, plan));
  return plan;
}

/// Reads the WAL only from its resume point, a recorded position before which the replay needs no
/// record. Returns nullopt unless the directory needs no recovery, so that every refusal and repair
/// rests on the whole WAL.
std::optional<OpenPlan> examine_needed(OpenPlan plan, const DataDir& dir, const Settings& config,
                                       FileSystem& files) {
  const bolt::Meta meta = plan.root->meta;
  plan.wal_skipped_to = wal::read_resume_point(files, dir.wal);
  if (!plan.wal_skipped_to || !plan.root->damage.empty() || !meta.root_checksum) {
    return std::nullopt;
  }
  auto found = examine_from(meta.txid, std::move(plan), dir, config, files);
  if (!found || !found->log) return std::nullopt;
  return *std::move(found);
}

}  // namespace

Result<OpenPlan> examine(const DataDir& dir, const Settings& config, FileSystem& files,
                         WalExtent extent) {
  OpenPlan plan;
  TRUSS_TRY(check_pieces(dir, files, plan));
  if (!plan.db_exists) {
    TRUSS_TRY(examine_rest(dir, config, files, plan));
    return plan;
  }
  auto root = find_starting_root(dir, config, files);
  if (!root) return Unexpected(explain_lock(dir.db, std::move(root).error()));
  OpenPlan plan_without_root = plan;
  plan.root = *std::move(root);
  if (extent == WalExtent::kNeeded) {
    if (auto usual = examine_needed(plan, dir, config, files)) return *std::move(usual);
  }
  const std::uint64_t txid = plan.root->meta.txid;
  const bool older = plan.root->older;
  auto found = examine_from(txid, std::move(plan), dir, config, files);
  if (found || !older) return found;
  // The older root is unusable, for example because the WAL does not reach back to it. The
  // transaction ID 0 selects the newest root instead.
  auto newest = examine_from(0, std::move(plan_without_root), dir, config, files);
  return newest ? std::move(newest) : std::move(found);
}

}  // namespace truss::recovery
