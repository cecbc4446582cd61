#include "truss/recovery/commit_proof.h"

#include <algorithm>

#include "truss/bolt/meta_pages.h"
#include "truss/cluster/membership.h"
#include "truss/common/rename_over.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"

namespace truss::recovery {
namespace {

/// Returns the marks of the `.snap` files after `index`, newest first.
std::vector<raft::SnapshotMark> snap_files_after(raft::Index index, const DataDir& dir,
                                                 FileSystem& files) {
  NullLogger quiet;
  auto marks =
      snap::Snapshotter(files, quiet, dir.snap).list().value_or(std::vector<raft::SnapshotMark>());
  std::erase_if(marks, [index](const raft::SnapshotMark& mark) { return mark.index <= index; });
  return marks;
}

/// Whether the member would elect itself on what is left. A WAL that ends among the bootstrap
/// entries, which have term 1, does not show all initial members.
bool would_start_alone(raft::NodeId self, const WalSummary& summary, const DbSummary& db) {
  const cluster::MemberIds voters = voters_after_replay(summary, db);
  return summary.state.term > raft::Term(1) && voters.size() == 1 && voters.contains(self.value());
}

}  // namespace

cluster::MemberIds voters_after_replay(const WalSummary& summary, const DbSummary& db) {
  cluster::MemberIds members = cluster::member_ids(db.membership.members);
  for (const ConfChangeAt& at : summary.conf_changes) {
    if (at.index.value() > db.meta.consistent_index) cluster::replay_change(at.change, members);
  }
  const auto is_learner = [](const auto& member) { return member.second; };
  std::erase_if(members, is_learner);
  return members;
}

Result<DbSummary> last_readable_summary(FileSystem& files, const std::string& path) {
  if (auto newest = read_db_summary(files, path)) return newest;
  TRUSS_ASSIGN(const auto file, files.open(path, {}));
  TRUSS_ASSIGN(const std::string head, bolt::read_head(*file));
  TRUSS_ASSIGN(const auto choice, bolt::choose_meta(head, path));
  return read_db_summary(files, path, choice.meta.txid - 1);
}

raft::Index highest_index_outside_wal(const DataDir& dir, FileSystem& files) {
  raft::Index highest(
      last_readable_summary(files, dir.db).value_or(DbSummary()).meta.consistent_index);
  for (const raft::SnapshotMark& mark : snap_files_after(highest, dir, files))
    highest = std::max(highest, mark.index);
  return highest;
}

std::optional<std::string> find_later_commit(const DataDir& dir, FileSystem& files,
                                             const WalSummary& summary, const wal::Salvage& log,
                                             const DbSummary& db) {
  if (!log.identity) return std::nullopt;
  const raft::Index end = std::max(log.last.index, raft::Index(db.meta.consistent_index));
  const auto is_own = [&](const raft::ConfState& conf) {
    return std::ranges::count(conf.voters, log.identity->node_id) > 0 &&
           (conf.voters.size() == 1 || would_start_alone(log.identity->node_id, summary, db));
  };
  const auto describe = [&](const std::string& path, std::uint64_t index) {
    return dir.wal + ": the log ends at entry " + std::to_string(log.last.index.value()) +
           ", but " + path + " shows that entry " + std::to_string(index) + " was committed";
  };
  if (const auto newest = last_readable_summary(files, dir.db);
      newest && newest->meta.consistent_index > end.value() &&
      is_own(cluster::conf_state_of(newest->membership.members))) {
    return describe(dir.db, newest->meta.consistent_index);
  }
  for (const raft::SnapshotMark& mark : snap_files_after(end, dir, files)) {
    // Terms never decrease, so a later snapshot of an earlier term belongs to another history.
    if (mark.term < log.last.term) continue;
    const auto snapshot = snap::read_snap_file(files, dir.snap, mark);
    if (!snapshot || !is_own(snapshot->metadata.conf_state)) continue;
    return describe(join_path(dir.snap, snap::snap_file_name(mark)), mark.index.value()) +
           " (if that file remained when a backup was copied over this directory, move it aside "
           "and start again)";
  }
  return std::nullopt;
}

bool is_database_missing(const DataDir& dir, FileSystem& files) {
  const auto file = files.open(dir.db, {});
  if (!file) return file.error().code == Code::kNotFound;
  const auto head = bolt::read_head(**file);
  return head && !bolt::choose_meta(*head, dir.db);
}

std::optional<std::string> find_cut_without_database(const DataDir& dir, FileSystem& files,
                                                     const WalSummary& summary) {
  const auto is_cut = [&](const auto& fault) {
    return fault.segment + 1 == summary.segments.size() && (fault.reads_as_end || !fault.resumed);
  };
  if (std::ranges::none_of(summary.faults, is_cut) || !is_database_missing(dir, files) ||
      !summary.identity || !would_start_alone(summary.identity->node_id, summary, {})) {
    return std::nullopt;
  }
  return dir.wal + ": the log breaks off after entry " +
         std::to_string(summary.readable.entries.last().value()) + ", and " + dir.db +
         " is missing or unreadable; no crash causes both, so acknowledged writes may be lost";
}

bool commits_torn_entry(const WalSummary& summary, const DbSummary& db) {
  const raft::Index end = std::max({summary.readable.entries.last(), summary.readable.state.commit,
                                    raft::Index(db.meta.consistent_index)});
  return db.meta.storage_version && summary.identity && summary.state.commit > end &&
         cluster::conf_state_of(db.membership.members).voters.size() == 1 &&
         would_start_alone(summary.identity->node_id, summary, db);
}

Result<> set_later_snapshots_aside(const DataDir& dir, FileSystem& files, raft::Index applied) {
  if (snap_files_after(applied, dir, files).empty()) return {};
  TRUSS_ASSIGN(const WalSummary summary, summarize_wal(files, dir.wal));
  const raft::Index end = std::max(applied, summary.readable.entries.last());
  for (const raft::SnapshotMark& mark : snap_files_after(end, dir, files)) {
    const std::string path = join_path(dir.snap, snap::snap_file_name(mark));
    TRUSS_TRY(rename_over(files, path, path + ".broken"));
  }
  return files.sync_dir(dir.snap);
}

}  // namespace truss::recovery
