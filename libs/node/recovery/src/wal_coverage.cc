#include "truss/recovery/wal_coverage.h"

#include <algorithm>
#include <set>

#include "truss/apply/database_membership.h"
#include "truss/apply/level.h"
#include "truss/cluster/membership.h"
#include "truss/common/check.h"
#include "truss/recovery/database_view.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/snap_files.h"
#include "truss/recovery/wal_repair.h"
#include "truss/snap/snapshotter.h"
#include "truss/wal/wal.h"

/// check_database_belongs() looks for four signs that the database has not resulted from the WAL,
/// each in one of the functions below: it lists only members of another cluster, it has keys that
/// no entry explains, it was restored without the WAL, or the restore's own WAL is not the one in
/// use.
namespace truss::recovery {
namespace {

Result<raft::Snapshot> snapshot_of(raft::SnapshotMark mark, const DbSummary& db,
                                   raft::NodeId self) {
  snap::V2Membership document = stored_membership(db);
  if (std::ranges::count(document.members, self, &Member::id) == 0 &&
      std::ranges::count(document.removed, self) == 0) {
    return fail(Code::kFailedPrecondition, "the copy of the database does not list this member");
  }
  for (Member& member : document.members) {
    // Some releases of etcd do not record a promotion in the bucket `members`.
    if (db.meta.conf_state) {
      member.is_learner = std::ranges::count(db.meta.conf_state->learners, member.id.value()) > 0;
    }
  }
  return make_snapshot(mark, document);
}

raft::SnapshotMark newest_committed_snapshot(const ReplayableWal& wal) {
  raft::SnapshotMark newest;
  for (const raft::SnapshotMark& mark : wal.snapshots) {
    if (mark.index <= wal.hard_state.commit && mark.index > newest.index) newest = mark;
  }
  return newest;
}

/// Returns the IDs of all members that the WAL and its `.snap` files mention.
std::set<raft::NodeId> ids_in_wal(const ReplayableWal& wal, const DataDir& dir, FileSystem& files) {
  std::set<raft::NodeId> ids{wal.identity->node_id};
  for (const ConfChangeAt& at : wal.conf_changes) ids.insert(at.change.node_id);
  for (const raft::SnapshotMark& mark : wal.snapshots) {
    const auto snapshot = snap::read_snap_file(files, dir.snap, mark);
    if (!snapshot) continue;
    const raft::ConfState& conf = snapshot->metadata.conf_state;
    ids.insert(conf.voters.begin(), conf.voters.end());
    ids.insert(conf.learners.begin(), conf.learners.end());
  }
  return ids;
}

bool lists_only_strangers(const DbSummary& db, const ReplayableWal& wal, const DataDir& dir,
                          FileSystem& files) {
  // A restore by etcd 3.4 leaves the members of the old cluster in the database.
  const auto just_restored = [&](const raft::SnapshotMark& mark) {
    return mark.term == raft::Term{1} && mark.index.value() >= db.meta.consistent_index;
  };
  const schema::Membership& stored = db.membership;
  if (stored.members.empty() || std::ranges::any_of(wal.snapshots, just_restored)) return false;
  return std::ranges::none_of(ids_in_wal(wal, dir, files), [&](raft::NodeId id) {
    return std::ranges::count(stored.members, id, &Member::id) > 0 ||
           std::ranges::count(stored.removed, id) > 0;
  });
}

/// Whether the database has keys, although it has applied nothing but membership changes.
bool has_unexplained_keys(std::uint64_t index, const ReplayableWal& wal, const DataDir& dir,
                          FileSystem& files) {
  if (index > 0 && !cluster::has_only_changes_through(wal.conf_changes, raft::Index(index)))
    return false;
  if (!wal.is_complete()) return false;
  return std::ranges::any_of(DatabaseView::of_file(files, dir.db), [index](const auto& view) {
    return view->state().index == index && view->state().revision > 1;
  });
}

/// Whether the database is as a restore leaves it (one entry of term 1 per member), and the WAL
/// continues without that restore's snapshot record. This also holds for a WAL that is corrupt or
/// has lost its first entries.
bool is_restored_without_wal(const DbSummary& db, const ReplayableWal& wal, const DataDir& dir,
                             FileSystem& files) {
  const raft::Index index(db.meta.consistent_index);
  if (index == raft::Index() || index.value() != db.membership.members.size() || db.meta.term > 1 ||
      std::max(wal.last, wal.hard_state.commit) <= index ||
      std::ranges::count(wal.snapshots, index, &raft::SnapshotMark::index) > 0) {
    return false;
  }
  const auto views = DatabaseView::of_file(files, dir.db);
  if (views.empty()) return false;
  const DatabaseState& newest = views.front()->state();
  // A member that has run on the restored data may have lost all its later transactions, which a
  // repair can bring back. Only a restore lowers the index from one transaction to the next.
  return newest.index == index.value() && newest.revision > 1 &&
         (!exists(files, dir.wal_location()) || views.back()->state().index > newest.index);
}

/// Whether the WAL that a restore wrote for this database lies unused in the data directory, while
/// `wal` has later writes. That also recognizes the WAL of an earlier restore.
bool ignores_restored_wal(const DbSummary& db, const ReplayableWal& wal, const DataDir& dir,
                          FileSystem& files) {
  const raft::Index index(db.meta.consistent_index);
  if (!dir.has_separate_wal() || exists(files, dir.wal_location()) ||
      wal.hard_state.commit <= index)
    return false;
  // etcd 3.4 can run on a copy of the restored WAL without raising the index, until a key changes.
  // The WAL has key writes if it has more entries than those for other buckets (`subjects`) plus
  // the empty entry with which each term after the first begins.
  const bool has_writes =
      wal.first != raft::Index(1) || wal.last.value() >= wal.subjects.size() + wal.terms.size();
  if (!has_writes) return false;
  const ReplayableWal restored = replayable_wal(files, dir.default_wal());
  return restored.last == index &&
         restored.snapshots == std::vector{raft::SnapshotMark{index, raft::Term(1)}};
}

}  // namespace

/// Decides on which database states the member can start with this WAL. `starts_` holds the indexes
/// from which a replay can begin. `superseded_` is the newest committed snapshot whose entry is not
/// in the WAL, so that no replay can begin before it.
WalCoverage::WalCoverage(const ReplayableWal& wal, const DataDir& dir, FileSystem& files)
    : wal_(wal) {
  if (wal.is_complete()) starts_.emplace_back();
  // From 3.6 on, the database has the membership, so a snapshot record needs no `.snap` file.
  const auto db = read_db_summary(files, dir.db);
  const bool by_record = db && db->meta.storage_version && !db->membership.members.empty();
  for (const raft::SnapshotMark& mark : wal.snapshots) {
    if (mark.index > wal.hard_state.commit) continue;
    if (wal.term_of(mark.index) != mark.term) superseded_ = std::max(superseded_, mark.index);
    if (by_record || snap::read_snap_file(files, dir.snap, mark)) starts_.push_back(mark.index);
  }
}

bool WalCoverage::has_entries_after(raft::Index index) const {
  return index >= std::max(superseded_, wal_.oldest_start) &&
         (wal_.first <= index + 1 || wal_.last <= index);
}

bool WalCoverage::replays_from(std::uint64_t index) const {
  return std::ranges::any_of(starts_, [&](raft::Index start) {
    return start.value() <= index && has_entries_after(start);
  });
}

commit_check::CommittedLog WalCoverage::committed_log() const {
  // The entries up to a received snapshot may be leftovers that were never committed.
  const auto term_at = [this](raft::Index index) {
    const bool committed = index > superseded_ && index <= wal_.hard_state.commit;
    return committed ? wal_.term_of(index).value_or(raft::Term()) : raft::Term();
  };
  const raft::Index end = std::min(wal_.hard_state.commit, wal_.last);
  raft::SnapshotMark last{end, term_at(end)};
  if (last.term == raft::Term()) last = newest_committed_snapshot(wal_);
  return {last, term_at, nullptr};
}

/// Whether the WAL has a committed entry of another term at the index of `state`.
bool WalCoverage::contradicts(const DatabaseState& state) const {
  const raft::Index index(state.index);
  const auto term = wal_.term_of(index);
  return term && state.term != 0 && term->value() != state.term && index > superseded_ &&
         index <= wal_.hard_state.commit;
}

/// Whether a replay can reach `state`, and its last entry is committed or has the WAL's term.
bool WalCoverage::fits(const DatabaseState& state) const {
  const raft::Index index(state.index);
  const bool committed =
      index <= wal_.hard_state.commit && index <= std::max(wal_.last, superseded_);
  return replays_from(state.index) && (committed || wal_.term_of(index) == raft::Term(state.term));
}

/// Returns the snapshot with which the member could start on `state`, as if a leader had sent it.
std::optional<raft::SnapshotMark> WalCoverage::snapshot_for(const DatabaseState& state) const {
  const raft::Index index(state.index);
  const auto own = wal_.term_of(index);
  raft::Term term(state.term);
  if (state.term == 0 && own && index <= wal_.hard_state.commit) term = *own;
  if (term == raft::Term{} || !has_entries_after(index)) return std::nullopt;
  // A start discards conflicting entries after a snapshot only if their term is lower.
  if (own && *own != term && wal_.term_of(wal_.last) >= term) return std::nullopt;
  return raft::SnapshotMark{index, term};
}

Result<> check_database_belongs(const DbSummary& db, const ReplayableWal& wal, const DataDir& dir,
                                FileSystem& files) {
  const bool foreign = wal.intact && lists_only_strangers(db, wal, dir, files);
  if (!foreign && !has_unexplained_keys(db.meta.consistent_index, wal, dir, files) &&
      !is_restored_without_wal(db, wal, dir, files) && !ignores_restored_wal(db, wal, dir, files)) {
    return {};
  }
  if (!foreign && db.meta.consistent_index == 0) {
    return fail(Code::kFailedPrecondition,
                dir.db +
                    ": the database has keys but no consistent index, so the member would apply "
                    "its WAL a second time; put the original database back, or move this database "
                    "aside so that the member rebuilds its database");
  }
  return fail(
      Code::kFailedPrecondition,
      dir.db + ": the database does not belong to this WAL, because " +
          (foreign ? "it lists no member of this cluster"
                   : "it was restored from a backup, and the WAL was not") +
          (dir.has_separate_wal() ? "; after a restore, --wal-dir must name the WAL that the "
                                    "restore wrote, which is member/wal by default. If it names a "
                                    "copy of that WAL, move member/wal aside. Otherwise,"
                                  : ";") +
          " put the original database back, or move this database aside so that the member "
          "rebuilds its database. To restore a backup, see "
          "docs/guides/disaster-recovery.md");
}

Result<> record_snapshot(raft::SnapshotMark mark, const std::string& db_path,
                         const ReplayableWal& wal, const Settings& config,
                         const Services& environment) {
  const DataDir dir = config.dir();
  TRUSS_ASSIGN(const DbSummary db, read_db_summary(environment.files, db_path));
  TRUSS_ASSIGN(const CompatLevel level, decide_level(config.compat, db, "", db_path));
  TRUSS_ASSIGN(const auto snapshot, snapshot_of(mark, db, wal.identity->node_id));
  snap::Snapshotter snapshotter(environment.files, environment.logger, dir.snap);
  if (!wal.intact) return snapshotter.save(snapshot);
  // A log with only bootstrap entries (term 1) is the only sign that this member may have lost its
  // directory. The snapshot would hide that sign, so a loss is recorded first; see LostDataGuard.
  if (wal.snapshots.empty() && wal.term_of(wal.last) == raft::Term{1}) {
    TRUSS_TRY(record_lost_entries(environment.files, config, {}, {}));
  }
  wal::Options options;
  options.segment_bytes = config.wal_segment_bytes;
  options.sync_record = false;                // The member writes it when it has started.
  options.limits.refuse_synced_hole = false;  // `wal.intact` has decided that, with more evidence.
  TRUSS_ASSIGN(const wal::OpenedWal log,
               wal::open_and_read(environment.files, environment.process, dir.wal,
                                  newest_committed_snapshot(wal), options));
  TRUSS_TRY(snapshotter.save(snapshot));
  const auto state =
      wal::merge_states(log.contents.hard_state, {mark.term, raft::kNoNode, mark.index});
  TRUSS_CHECK(keeps_term_and_vote(log.contents.hard_state, state));
  log.wal->save_snapshot(mark, level >= CompatLevel::k35 ? &snapshot.metadata.conf_state : nullptr);
  log.wal->append(state, {});
  log.wal->sync();
  log.wal->close();
  return {};
}

}  // namespace truss::recovery
