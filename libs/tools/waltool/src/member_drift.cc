#include "truss/waltool/member_drift.h"

#include <algorithm>

#include "truss/cluster/member_json.h"
#include "truss/common/json_writer.h"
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
    const bool pending_removal =
        change.type == raft::ConfChangeType::kRemoveNode && index > e.applied();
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

}  // namespace

MemberDrift member_drift(const Evidence& e) {
  MemberDrift out;
  if (!e.has_usable_db() || e.segments.empty() || !mismatches_of(e).empty()) return out;
  const Start start = start_of(e, Bootstrap::kSnapFiles);
  const raft::Index needed = std::max({e.entries.last(), e.state.commit, e.applied()});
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

Result<std::string> correct_member_list(const Services& env, const DataDir& dir,
                                        const MemberDrift& drift) {
  TRUSS_ASSIGN(OpenDb db, OpenDb::edit(env.fs, dir.db, &env.process));
  TRUSS_ASSIGN(schema::Membership listed, schema::read_membership(db.tx));
  std::vector<cluster::Member>& members = listed.members;
  std::string kept = free_name(env.fs, dir.replaced_members());
  TRUSS_ASSIGN(const auto file,
               env.fs.open(kept, {.write = true, .create = true, .exclusive = true}));
  TRUSS_TRY(file->pwrite(cluster::members_json(members), 0));
  TRUSS_TRY(env.names.keep_owner(dir.db, kept));
  TRUSS_TRY(file->sync());
  TRUSS_TRY(env.fs.sync_dir(parent_path(kept)));

  std::erase_if(members,
                [&](auto& one) { return std::ranges::contains(drift.gone, one.id.value()); });
  members.append_range(drift.missing);
  std::ranges::sort(members, {}, &cluster::Member::id);
  for (cluster::Member& member : members)
    if (std::ranges::contains(drift.promoted, member.id.value())) member.is_learner = false;
  TRUSS_TRY(db.commit_members(members, {}));
  return kept;
}

}  // namespace truss::waltool
