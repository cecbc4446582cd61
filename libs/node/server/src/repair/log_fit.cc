#include "repair/log_fit.h"

#include <algorithm>

#include "start/level.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"

namespace truss::server {
namespace {

Result<raft::Snapshot> snapshot_of(raft::SnapshotMark mark, const DbSummary& db,
                                   raft::NodeId self) {
  const schema::Membership& stored = db.membership;
  snap::V2Membership document{stored.members, stored.removed, stored.cluster_version};
  std::ranges::sort(document.members, {}, &Member::id);
  std::ranges::sort(document.removed);
  if (std::ranges::count(document.members, self, &Member::id) == 0 &&
      std::ranges::count(document.removed, self) == 0) {
    return fail(Code::kFailedPrecondition, "the copy of the database does not list this member");
  }
  raft::Snapshot snapshot;
  snapshot.metadata.index = mark.index;
  snapshot.metadata.term = mark.term;
  raft::ConfState& conf = snapshot.metadata.conf_state;
  for (Member& member : document.members) {
    // Some releases of etcd do not record a promotion in the bucket `members`.
    if (db.meta.conf_state) {
      member.is_learner = std::ranges::count(db.meta.conf_state->learners, member.id.value()) > 0;
    }
    (member.is_learner ? conf.learners : conf.voters).push_back(member.id);
  }
  snapshot.data = SharedBytes::copy(snap::write_v2_store(document));
  return snapshot;
}

raft::SnapshotMark newest_committed_snapshot(const WalSurvey& wal) {
  raft::SnapshotMark newest;
  for (const raft::SnapshotMark& mark : wal.snapshots) {
    if (mark.index <= wal.hard_state.commit && mark.index > newest.index) newest = mark;
  }
  return newest;
}

}  // namespace

LogFit::LogFit(const WalSurvey& wal, const DataDir& dir, FileSystem& files) : wal_(wal) {
  if (wal.is_complete()) starts_.emplace_back();
  // From 3.6 on, the database has the membership, so a snapshot record needs no `.snap` file.
  const auto db = read_db_summary(files, dir.db);
  const bool by_record = db && db->meta.storage_version && !db->membership.members.empty();
  for (const raft::SnapshotMark& mark : wal.snapshots) {
    if (mark.index > wal.hard_state.commit) continue;
    if (wal.term_of(mark.index) != mark.term) superseded_ = std::max(superseded_, mark.index);
    const auto bytes = read_file(files, join_path(dir.snap, snap::snap_file_name(mark)));
    if (by_record || (bytes && snap::decode_snap_file(*bytes))) starts_.push_back(mark.index);
  }
}

bool LogFit::has_entries_after(raft::Index index) const {
  return index >= superseded_ && (wal_.first <= index + 1 || wal_.last <= index);
}

bool LogFit::replays_from(std::uint64_t index) const {
  return std::ranges::any_of(starts_, [&](raft::Index start) {
    return start.value() <= index && has_entries_after(start);
  });
}

bool LogFit::contradicts(const DatabaseState& state) const {
  const raft::Index index(state.index);
  const auto term = wal_.term_of(index);
  return term && state.term != 0 && term->value() != state.term && index > superseded_ &&
         index <= wal_.hard_state.commit;
}

bool LogFit::fits(const DatabaseState& state) const {
  const raft::Index index(state.index);
  const bool committed =
      index <= wal_.hard_state.commit && index <= std::max(wal_.last, superseded_);
  return replays_from(state.index) && (committed || wal_.term_of(index) == raft::Term(state.term));
}

std::optional<raft::SnapshotMark> LogFit::snapshot_for(const DatabaseState& state) const {
  const raft::Index index(state.index);
  const auto own = wal_.term_of(index);
  raft::Term term(state.term);
  if (state.term == 0 && own && index <= wal_.hard_state.commit) term = *own;
  if (term == raft::Term{} || !has_entries_after(index)) return std::nullopt;
  // A start discards conflicting entries after a snapshot only if their term is lower.
  if (own && *own != term && wal_.term_of(wal_.last) >= term) return std::nullopt;
  return raft::SnapshotMark{index, term};
}

Result<> record_snapshot(raft::SnapshotMark mark, const std::string& db_path, const WalSurvey& wal,
                         const Config& config, const Environment& environment) {
  const DataDir dir(config);
  TRUSS_ASSIGN(const DbSummary db, read_db_summary(environment.files, db_path));
  if (!wal.intact && db.meta.term != 0) return {};
  TRUSS_ASSIGN(const CompatLevel level, decide_level(config.compat, db, "", db_path));
  TRUSS_ASSIGN(const auto snapshot, snapshot_of(mark, db, wal.identity->node_id));
  snap::Snapshotter snapshotter(environment.files, environment.logger, dir.snap);
  if (!wal.intact) return snapshotter.save(snapshot);
  wal::Options options;
  options.segment_bytes = config.wal_segment_bytes;
  TRUSS_ASSIGN(const wal::OpenedWal log,
               wal::open_and_read(environment.files, environment.process, dir.wal,
                                  newest_committed_snapshot(wal), options));
  TRUSS_TRY(snapshotter.save(snapshot));
  raft::HardState state = log.contents.hard_state;
  if (mark.term > state.term) state = {mark.term, raft::kNoNode, state.commit};
  state.commit = std::max(state.commit, mark.index);
  log.wal->save_snapshot(mark, level >= CompatLevel::k35 ? &snapshot.metadata.conf_state : nullptr);
  log.wal->append(state, {});
  log.wal->sync();
  log.wal->close();
  return {};
}

}  // namespace truss::server
