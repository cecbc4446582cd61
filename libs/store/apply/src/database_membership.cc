#include "truss/apply/database_membership.h"

#include <algorithm>
#include <set>

namespace truss::apply {
namespace {

using NodeIdSet = std::set<raft::NodeId>;

template <class ConfState>
NodeIdSet configured_ids(const ConfState& conf) {
  NodeIdSet ids;
  for (const auto id : conf.voters) ids.emplace(id);
  for (const auto id : conf.learners) ids.emplace(id);
  return ids;
}

/// Undoes the additions and removals that are newer than the configuration `conf`.
void rewind_membership(const raft::ConfState& conf, snap::V2Membership& membership) {
  const NodeIdSet ids = configured_ids(conf);
  std::erase_if(membership.members, [&](const cluster::Member& m) { return !ids.contains(m.id); });
  for (const raft::NodeId id : ids) {
    if (std::erase(membership.removed, id) > 0) membership.members.emplace_back().id = id;
  }
  std::ranges::sort(membership.members, {}, &cluster::Member::id);
}

}  // namespace

snap::V2Membership stored_membership(const DbSummary& db) {
  const schema::Membership& stored = db.membership;
  snap::V2Membership out{stored.members, stored.removed, stored.cluster_version};
  std::ranges::sort(out.members, {}, &cluster::Member::id);
  std::ranges::sort(out.removed);
  return out;
}

snap::V2Membership membership_of(const DbSummary& db) {
  snap::V2Membership out = stored_membership(db);
  if (!db.meta.conf_state) return out;
  // Some releases of etcd do not record a promotion in the bucket `members`.
  for (cluster::Member& member : out.members) {
    if (std::ranges::count(db.meta.conf_state->voters, member.id.value()) > 0) {
      member.is_learner = false;
    }
  }
  return out;
}

/// Returns the membership at `snapshot`. The database may be newer than the snapshot.
snap::V2Membership membership_at(const raft::SnapshotMetadata& snapshot, const DbSummary& db) {
  const raft::ConfState& conf = snapshot.conf_state;
  snap::V2Membership out = membership_of(db);
  if (db.meta.consistent_index > snapshot.index.value()) rewind_membership(conf, out);
  const NodeIdSet ids = configured_ids(conf);
  for (cluster::Member& member : out.members) {
    if (!ids.contains(member.id)) continue;
    member.is_learner = std::ranges::count(conf.learners, member.id) > 0;
  }
  return out;
}

/// Whether the database's member list is reliable enough to replace the `.snap` file of `record`.
/// Before etcd 3.6, that list could be wrong without anyone noticing.
bool replaces_snap_file(const DbSummary& db, const wal::SnapshotRecord& record) {
  if (!record.conf_state || db.membership.members.empty()) return false;
  NodeIdSet members;
  for (const cluster::Member& member : db.membership.members) members.insert(member.id);
  const NodeIdSet recorded = configured_ids(*record.conf_state);
  const auto known = [&](raft::NodeId id) {
    return members.contains(id) || std::ranges::count(db.membership.removed, id) > 0;
  };
  // A database that knows none of the recorded members comes from another cluster.
  if (std::ranges::none_of(recorded, known)) return false;
  // A storage version means 3.6 or later. An older list must match a raft configuration: that of
  // the record if the database is at the record's index, and otherwise the database's own.
  if (db.meta.storage_version) return true;
  if (db.meta.consistent_index == record.mark.index.value()) return members == recorded;
  return db.meta.conf_state && members == configured_ids(*db.meta.conf_state);
}

}  // namespace truss::apply
