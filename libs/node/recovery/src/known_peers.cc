#include "truss/recovery/known_peers.h"

#include <algorithm>
#include <map>
#include <set>

#include "truss/apply/db_summary.h"
#include "truss/cluster/member_json.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"

namespace truss::recovery {
namespace {

/// The member list as of one `.snap` file, to which the WAL's later changes are applied.
struct Roster {
  std::map<raft::NodeId, Member> members;
  std::set<raft::NodeId> removed;
  raft::Index index;  ///< of the snapshot
};

Result<Roster> roster_in(const DataDir& dir, FileSystem& files, raft::SnapshotMark mark) {
  TRUSS_ASSIGN(const auto snapshot, snap::read_snap_file(files, dir.snap, mark));
  TRUSS_ASSIGN(const auto document,
               snap::parse_v2_store(snapshot.data.view(), snap::V2Keys::kIgnore));
  Roster roster{{}, {document.removed.begin(), document.removed.end()}, snapshot.metadata.index};
  for (const Member& member : document.members) roster.members[member.id] = member;
  return roster;
}

Roster newest_roster(const DataDir& dir, FileSystem& files) {
  NullLogger quiet;
  const auto marks = snap::Snapshotter(files, quiet, dir.snap).list();
  for (const raft::SnapshotMark& mark : marks.value_or(std::vector<raft::SnapshotMark>())) {
    auto roster = roster_in(dir, files, mark);
    if (roster) return *std::move(roster);
  }
  return {};
}

void apply_to_roster(const raft::ConfChange& change, bool committed, Roster& roster) {
  if (change.type == raft::ConfChangeType::kRemoveNode) {
    if (committed) roster.removed.insert(change.node_id);
    return;
  }
  const auto context = cluster::parse_member_json(change.context.view());
  if (!context) return;
  if (context->is_promote) {
    if (const auto known = roster.members.find(change.node_id); known != roster.members.end())
      known->second.is_learner = false;
    return;
  }
  // An update may have been rejected, so the earlier URLs stay.
  Member& member = roster.members.try_emplace(change.node_id, context->member).first->second;
  for (const std::string& url : context->member.peer_urls) {
    if (std::ranges::count(member.peer_urls, url) > 0) continue;
    member.peer_urls.insert(member.peer_urls.begin(), url);
  }
}

void add_initial_peers(const Settings& config, std::vector<Member>& peers) {
  for (const auto& [name, urls] : config.initial_cluster) {
    const auto same = [wanted = canonical_urls(urls)](const Member& peer) {
      return canonical_urls(peer.peer_urls) == wanted;
    };
    if (name == config.name || std::ranges::any_of(peers, same)) continue;
    Member& peer = peers.emplace_back();
    peer.name = name;
    peer.peer_urls = urls;
  }
}

}  // namespace

std::vector<Member> known_peers(const DataDir& dir, const Settings& config, FileSystem& files,
                                const ReplayableWal& wal) {
  Roster roster = newest_roster(dir, files);
  for (const ConfChangeAt& entry : wal.conf_changes) {
    if (entry.index <= roster.index) continue;
    apply_to_roster(entry.change, entry.index <= wal.hard_state.commit, roster);
  }
  // The roster is complete if the WAL continues its snapshot without a gap, and it lists this
  // member. Otherwise the database and --initial-cluster add to it.
  const bool complete = wal.intact && wal.identity && wal.first <= roster.index + 1 &&
                        roster.members.contains(wal.identity->node_id);
  if (!complete) {
    const DbSummary db = read_db_summary(files, dir.db).value_or(DbSummary());
    for (const Member& member : db.membership.members) roster.members[member.id] = member;
  }
  const auto own_urls = canonical_urls(config.advertise_peer_urls);
  std::vector<Member> peers;
  for (const auto& [id, member] : roster.members) {
    const bool self =
        wal.identity ? id == wal.identity->node_id : canonical_urls(member.peer_urls) == own_urls;
    if (!self && !roster.removed.contains(id)) peers.push_back(member);
  }
  if (!complete) add_initial_peers(config, peers);
  return peers;
}

std::vector<Member> known_peers(const DataDir& dir, const Settings& config, FileSystem& files) {
  return known_peers(dir, config, files, replayable_wal(files, dir.wal));
}

bool in_initial_cluster(const Settings& config, const Member& peer) {
  return std::ranges::any_of(config.initial_cluster, [&](const auto& listed) {
    return canonical_urls(listed.second) == canonical_urls(peer.peer_urls);
  });
}

}  // namespace truss::recovery
