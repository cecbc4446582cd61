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

/// Whether the snapshot or an entry removes this member. A removed ID can never be added again.
Result<bool> was_removed(const Opened& opened) {
  const auto& removed = opened.membership.removed;
  if (std::find(removed.begin(), removed.end(), opened.self) != removed.end()) return true;
  for (const raft::Entry& entry : opened.entries) {
    if (entry.type != raft::EntryType::kConfChange) continue;
    TRUSS_ASSIGN(const raft::ConfChange change, raft::decode_conf_change(entry.data.view()));
    if (change.type == raft::ConfChangeType::kRemoveNode && change.node_id == opened.self)
      return true;
  }
  return false;
}

/// The only voter commits an entry by syncing it, and may have responded to the client before it
/// stored the commit index. Its entries up to the next membership change are therefore committed.
void commit_own_entries(const cluster::MemberIds& members, Opened& opened) {
  // This member is the only voter unless it is a learner, or another member is not one.
  const auto rules_out_sole_voter = [&](const auto& member) {
    const auto& [id, is_learner] = member;
    return (id == opened.self.value()) == is_learner;
  };
  if (!members.contains(opened.self.value()) || std::ranges::any_of(members, rules_out_sole_voter))
    return;
  for (const raft::Entry& entry : opened.entries) {
    if (entry.index <= opened.hard_state.commit) continue;
    if (entry.type != raft::EntryType::kNormal) return;
    opened.hard_state.commit = entry.index;
  }
}

}  // namespace

Result<> force_new_cluster(const Config& config, Opened& opened, Logger& logger) {
  TRUSS_ASSIGN(const auto members, find_members(opened));
  commit_own_entries(members, opened);
  std::erase_if(opened.entries,
                [&](const raft::Entry& e) { return e.index > opened.hard_state.commit; });
  TRUSS_ASSIGN(const bool removed, was_removed(opened));
  if (removed) {
    return fail(Code::kFailedPrecondition,
                "--force-new-cluster cannot be used because member " + id_text(opened.self) +
                    " was removed from its cluster; do not delete " + config.data_dir +
                    ", which may be the last copy of the data; " + last_copy_advice(config));
  }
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
  logger.info("forcing a new cluster", {{"member-id", std::string_view(id_text(opened.self))},
                                        {"entries", std::uint64_t{changes.size()}}});
  if (config.bump_revision == 0) logger.warn(cluster::revision_reuse_warning(), {});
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
