#include "truss/waltool/member_drift.h"

#include <algorithm>

#include "db_members.h"
#include "truss/bolt/bolt.h"
#include "truss/cluster/member_json.h"
#include "truss/common/json_writer.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"
#include "truss/waltool/repair.h"

// "Drift" is a difference between the database's member list and the membership according to the
// snapshot and the WAL. etcd up to 3.5 does not notice it, but 3.6 and later rely on that list.
namespace truss::waltool {
namespace {

/// Returns the IDs that may be members, according to the snapshot and the changes after it. The
/// result includes every addition, although some may have been rejected, because etcd 3.4 stores
/// an addition before it marks the entry as applied. Only applied removals are subtracted.
MemberIds possible_members(const Evidence& e, const SnapFacts& snap) {
  MemberIds out = member_ids(snap.conf_state);
  for (const auto& [index, change] : e.conf_changes) {
    const bool pending_removal = change.type == raft::ConfChangeType::kRemoveNode &&
                                 index.value() > e.db->meta.consistent_index;
    if (index > snap.mark.index && !pending_removal) cluster::replay_change(change, out);
  }
  return out;
}

/// Finds snapshot members that the database omits or wrongly lists as learners. Skips members that
/// a later entry changes.
void find_unlisted(const Evidence& e, const SnapFacts& snap, const MemberIds& possible,
                   MemberDrift& out) {
  for (const cluster::Member& member : snap.described) {
    const bool changed = std::ranges::any_of(e.conf_changes, [&](const ConfChangeAt& at) {
      return at.index > snap.mark.index && at.change.node_id == member.id;
    });
    if (changed || !possible.contains(member.id.value())) continue;
    const cluster::Member* listed = e.db->find_member(member.id.value());
    if (listed == nullptr) {
      out.missing.push_back(member);
    } else if (listed->is_learner && std::ranges::count(snap.conf_state.voters, member.id) > 0) {
      out.promoted.push_back(member.id.value());
    }
  }
}

DbMembers corrected(DbMembers stored, std::vector<cluster::Member> members,
                    const MemberDrift& drift) {
  std::erase_if(members, [&](const cluster::Member& m) {
    return std::ranges::count(drift.gone, m.id.value()) > 0;
  });
  members.insert(members.end(), drift.missing.begin(), drift.missing.end());
  std::ranges::sort(members, {}, &cluster::Member::id);
  schema::ConfState conf;
  stored.members.clear();
  for (cluster::Member& member : members) {
    const std::string key = schema::member_key(member.id);
    if (std::ranges::count(drift.promoted, member.id.value()) > 0) member.is_learner = false;
    stored.members.emplace_back(key, cluster::member_json(member));
    std::erase_if(stored.removed, [&](const auto& pair) { return pair.first == key; });
    (member.is_learner ? conf.learners : conf.voters).push_back(member.id.value());
  }
  if (stored.conf_state) stored.conf_state = schema::encode_conf_state(conf);
  return stored;
}

Result<std::string> back_up_member_list(FileSystem& fs, tool::Names& names, const DataDir& dir,
                                        const std::vector<cluster::Member>& members) {
  std::string path = free_name(fs, dir.replaced_members());
  TRUSS_ASSIGN(const auto file, fs.open(path, {.write = true, .create = true, .exclusive = true}));
  TRUSS_TRY(file->pwrite(cluster::members_json(members), 0));
  TRUSS_TRY(names.keep_owner(dir.db, path));
  TRUSS_TRY(file->sync());
  TRUSS_TRY(fs.sync_dir(parent_path(path)));
  return path;
}

}  // namespace

MemberDrift member_drift(const Evidence& e) {
  MemberDrift out;
  if (!e.db || e.db_lost() || e.segments.empty() || !mismatches_of(e).empty()) return out;
  const Start start = start_of(e, Bootstrap::kSnapFiles);
  const raft::Index needed =
      std::max({e.entries.last(), e.state.commit, raft::Index(e.db->meta.consistent_index)});
  // Drift is provable only if etcd would start on this database, and the WAL has no gap.
  if (!start.refusal.empty() || start.received_db ||
      e.entries.good_through(start.snapshot.index) < needed)
    return out;
  const auto file = std::ranges::find(e.snaps, start.snapshot, &SnapFacts::mark);
  const SnapFacts snap = file == e.snaps.end() ? SnapFacts() : *file;
  const MemberIds possible = possible_members(e, snap);
  if (possible.empty()) return out;
  for (const auto& [id, learner] : member_ids(e.db->membership.members))
    if (!possible.contains(id)) out.gone.push_back(id);
  find_unlisted(e, snap, possible, out);
  return out;
}

std::string drift_text(const Evidence& evidence, const MemberDrift& drift) {
  std::string out;
  const auto add = [&](const char* before, std::uint64_t id, const char* behind) {
    out += (out.empty() ? "" : "; ") + std::string(before) + " member " + schema::member_key(id);
    const cluster::Member* listed = evidence.db ? evidence.db->find_member(id) : nullptr;
    if (listed != nullptr && !listed->peer_urls.empty())
      out += " (" + printable(listed->peer_urls.front()) + ")";
    out += behind;
  };
  for (const std::uint64_t id : drift.gone)
    add("still lists", id, ", which is no longer in the cluster");
  for (const cluster::Member& member : drift.missing) add("does not list", member.id.value(), "");
  for (const std::uint64_t id : drift.promoted)
    add("lists", id, " as a learner, although it is a voter");
  return out;
}

Result<std::string> correct_member_list(FileSystem& fs, tool::Names& names, Process& process,
                                        const DataDir& dir, const MemberDrift& drift) {
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(fs, dir.db, {.low_memory = true, .page_checksums = false},
                              [&](std::string_view why) { process.fatal(why); }));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_ASSIGN(const DbMembers stored, read_db_members(tx));
  TRUSS_ASSIGN(const schema::Membership listed, schema::read_membership(tx));
  TRUSS_ASSIGN(std::string kept, back_up_member_list(fs, names, dir, listed.members));
  TRUSS_TRY(write_db_members(tx, corrected(stored, listed.members, drift)));
  TRUSS_TRY(tx.commit());
  return kept;
}

}  // namespace truss::waltool
