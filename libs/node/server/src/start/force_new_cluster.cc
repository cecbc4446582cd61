#include "start/force_new_cluster.h"

#include <algorithm>

#include "truss/apply/offline_apply.h"
#include "truss/cluster/member_json.h"
#include "truss/cluster/membership.h"
#include "truss/cluster/revision_bump.h"
#include "truss/raft/codec.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/snap_files.h"
#include "truss/snap/snapshotter.h"
#include "truss/wal/salvage.h"

namespace truss::server {
namespace {

/// Returns the members as of the last committed entry.
Result<cluster::MemberIds> find_members(const Opened& opened) {
  cluster::MemberIds members;
  if (opened.snapshot) members = cluster::member_ids(opened.snapshot->metadata.conf_state);
  for (const raft::Entry& entry : opened.entries) {
    if (entry.type != raft::EntryType::kConfChange || entry.index > opened.hard_state.commit)
      continue;
    TRUSS_ASSIGN(const raft::ConfChange change, raft::decode_conf_change(entry.data.view()));
    cluster::replay_change(change, members);
  }
  return members;
}

/// Whether the snapshot or a committed entry removes this member. A removed ID can never be added
/// again.
Result<bool> was_removed(const Opened& opened) {
  const auto& removed = opened.membership.removed;
  if (std::find(removed.begin(), removed.end(), opened.self) != removed.end()) return true;
  for (const raft::Entry& entry : opened.entries) {
    if (entry.type != raft::EntryType::kConfChange || entry.index > opened.hard_state.commit)
      continue;
    TRUSS_ASSIGN(const raft::ConfChange change, raft::decode_conf_change(entry.data.view()));
    if (change.type == raft::ConfChangeType::kRemoveNode && change.node_id == opened.self)
      return true;
  }
  return false;
}

/// Turns the membership changes above the commit index into empty entries, and returns whether
/// there were any.
bool cancel_pending_changes(Opened& opened) {
  bool found = false;
  for (raft::Entry& entry : opened.entries) {
    if (entry.index <= opened.hard_state.commit || entry.type == raft::EntryType::kNormal) continue;
    entry = {entry.term, entry.index, raft::EntryType::kNormal, {}};
    found = true;
  }
  return found;
}

/// Replaces the WAL atomically. Appending a changed entry would discard all later ones, and a power
/// failure could strike before they were written again.
Result<> replace_wal(const Environment& env, const wal::Options& options, Opened& opened) {
  wal::Rewrite log{{opened.self, opened.cluster.value()}, {}, opened.entries, opened.hard_state};
  if (opened.snapshot) {
    const raft::SnapshotMetadata& snapshot = opened.snapshot->metadata;
    log.snapshot.mark = {snapshot.index, snapshot.term};
    if (opened.level >= CompatLevel::k35) log.snapshot.conf_state = snapshot.conf_state;
  }
  opened.wal->close();
  TRUSS_TRY(wal::rewrite(env.files, opened.dir.wal, log, {}));
  TRUSS_ASSIGN(wal::OpenedWal reopened, wal::open_and_read(env.files, env.process, opened.dir.wal,
                                                           log.snapshot.mark, options));
  opened.wal = std::move(reopened.wal);
  return {};
}

/// A member may have acknowledged a write before it stored the commit index that covers it.
void commit_all_entries(Opened& opened) {
  if (opened.entries.empty()) return;
  const raft::Entry& last = opened.entries.back();
  // A power failure can keep entries, but tear the hard state that follows them.
  opened.hard_state = wal::merge_states(opened.hard_state, {last.term, raft::kNoNode, last.index});
}

}  // namespace

Result<> force_new_cluster(const Config& config, const Environment& env,
                           const wal::Options& options, Opened& opened) {
  TRUSS_ASSIGN(const auto members, find_members(opened));
  TRUSS_ASSIGN(const bool removed, was_removed(opened));
  if (removed) {
    return fail(Code::kFailedPrecondition,
                "--force-new-cluster cannot be used because member " + id_text(opened.self) +
                    " was removed from its cluster; do not delete " + config.data_dir +
                    ", which may be the last copy of the data; " + last_copy_advice(config));
  }
  if (cancel_pending_changes(opened)) TRUSS_TRY(replace_wal(env, options, opened));
  commit_all_entries(opened);
  std::vector<raft::ConfChange> changes;
  // A configuration must always have a voter, so this member is added before the others are
  // removed.
  const auto add_self = [&](const std::string& context) {
    changes.push_back({0, raft::ConfChangeType::kAddNode, opened.self, SharedBytes::copy(context)});
  };
  const auto self = members.find(opened.self.value());
  if (self == members.end()) {
    // As in etcd, a member that the log does not list is added with the default peer URL.
    add_self(cluster::member_json({.id = opened.self, .peer_urls = {"http://localhost:2380"}}));
  } else if (self->second) {  // This member is a learner.
    add_self(cluster::promote_json(opened.self));
  }
  for (const auto& [number, is_learner] : members) {
    const raft::NodeId id(number);
    if (id != opened.self) changes.push_back({0, raft::ConfChangeType::kRemoveNode, id, {}});
  }
  std::vector<raft::Entry> forced;
  for (const raft::ConfChange& change : changes) {
    ++opened.hard_state.commit;
    forced.push_back({opened.hard_state.term, opened.hard_state.commit,
                      raft::EntryType::kConfChange, SharedBytes::copy(raft::encoded(change))});
  }
  opened.wal->save(opened.hard_state, forced);
  for (raft::Entry& entry : forced) opened.entries.push_back(std::move(entry));
  env.logger.info("forcing a new cluster", {{"member-id", std::string_view(id_text(opened.self))},
                                            {"entries", std::uint64_t{changes.size()}}});
  if (config.bump_revision == 0) env.logger.warn(cluster::revision_reuse_warning(), {});
  return {};
}

/// Implements --bump-revision: applies the whole log to the database, replaces the log with a
/// snapshot, and then raises the revision.
Result<> bump_forced_cluster(const Config& config, const Environment& env, Opened opened) {
  const OfflineDatabase db{env.runtime, env.files, env.process, env.logger, opened.dir.db};
  const auto membership =
      replay_offline(db, {opened.level, config.max_learners, opened.membership}, opened.entries);
  opened.wal->close();
  if (!membership) return Unexpected(membership.error());
  raft::SnapshotMark last;
  if (opened.snapshot) last = {opened.snapshot->metadata.index, opened.snapshot->metadata.term};
  if (!opened.entries.empty()) last = {opened.entries.back().index, opened.entries.back().term};
  const raft::Snapshot snapshot = make_snapshot(last, *membership);
  TRUSS_TRY(snap::Snapshotter(env.files, env.logger, opened.dir.snap).save(snapshot));
  const wal::Rewrite log{{opened.self, opened.cluster.value()},
                         {last, snapshot.metadata.conf_state},
                         {},
                         opened.hard_state};
  TRUSS_TRY(wal::rewrite(env.files, opened.dir.wal, log, {}));
  TRUSS_ASSIGN(const std::int64_t revision, bump_database(db, config.bump_revision));
  env.logger.info("raised the revision and marked all earlier revisions as compacted",
                  {{"revision", revision}, {"bump-amount", config.bump_revision}});
  return {};
}

}  // namespace truss::server
