#include "truss/waltool/known_members.h"

#include <algorithm>
#include <set>

#include "truss/cluster/member_json.h"
#include "truss/common/json_writer.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {
namespace {

void update_member(cluster::Member& member, const cluster::Member& newer) {
  if (!newer.name.empty()) member.name = newer.name;
  if (!newer.peer_urls.empty()) member.peer_urls = newer.peer_urls;
  if (!newer.client_urls.empty()) member.client_urls = newer.client_urls;
}

/// Reconstructs the membership from files that may be corrupt. It starts with the newest complete
/// member list, applies the later membership changes in the WAL, and adds the members that only
/// indirect evidence reveals. A database is `foreign` if etcd wrote it last. `former` lists the
/// members of an earlier cluster that the database still contains.
class MemberSearch {
 public:
  MemberSearch(const Evidence& evidence, const MemberIds& former)
      : e_(evidence),
        former_(former),
        self_(e_.identity ? e_.identity->node_id
              : e_.synced ? e_.synced->identity.node_id
                          : raft::kNoNode) {
    const auto of_database = [](const Mismatch& mismatch) { return mismatch.snap.empty(); };
    if (!e_.db || std::ranges::any_of(mismatches_of(e_), of_database)) return;
    db_ = &*e_.db;
    applied_ = e_.applied();
  }

  KnownMembers run() {
    choose_newest_list();
    replay_changes();
    add_traces();
    for (const raft::NodeId id : removed_) ids_.erase(id.value());
    if (self_ == raft::kNoNode && ids_.size() == 1) self_ = raft::NodeId(ids_.begin()->first);
    KnownMembers out{describe(self_), {}, {}, has_list(), removed_.contains(self_)};
    for (const auto& [id, is_learner] : ids_) {
      cluster::Member& member =
          id == self_.value() ? out.self : out.peers.emplace_back(describe(raft::NodeId(id)));
      member.is_learner = is_learner;
      if (id != self_.value() && !is_learner && is_unstarted(member))
        out.unstarted.push_back(member);
    }
    return out;
  }

 private:
  /// Starts from the member list with the highest index. A database that etcd wrote is not a
  /// candidate, because it has no checksums and can list the wrong members.
  void choose_newest_list() {
    const auto offer = [this](raft::Index index, MemberIds ids) {
      if (ids.empty() || index < listed_at_) return;
      listed_at_ = index;
      ids_ = std::move(ids);
    };
    if (db_ != nullptr && !db_->foreign) offer(applied_, member_ids(db_->membership.members));
    for (const SnapFacts& snap : e_.snaps) {
      if (snap.readable) offer(snap.mark.index, member_ids(snap.conf_state));
    }
    for (const auto& [index, conf] : e_.mark_members) offer(index, member_ids(conf));
  }

  /// Applies additions immediately, but removals only if they are committed.
  void replay_changes() {
    for (const auto& [index, change] : e_.conf_changes) {
      if (change.type != raft::ConfChangeType::kRemoveNode) {
        if (index > listed_at_) cluster::replay_change(change, ids_);
      } else if (index <= std::max(e_.state.commit, applied_)) {
        removed_.insert(change.node_id);
      }
    }
  }

  /// Adds the members whose addition may be in an unreadable entry. A published name, the vote or
  /// the database can reveal such a member.
  void add_traces() {
    for (const auto& [id, published] : e_.published) {
      if (has_gap_before(published.index)) ids_.try_emplace(id.value());
    }
    if (e_.state.vote != raft::kNoNode && has_gap_before(e_.last_known()))
      ids_.try_emplace(e_.state.vote.value());
    // A salvaged database may have lost its index, and then the WAL cannot overrule its list.
    if (db_ == nullptr || (!ids_.empty() && applied_ > raft::Index() && !has_gap_before(applied_)))
      return;
    removed_.insert(db_->membership.removed.begin(), db_->membership.removed.end());
    for (const auto& listed : member_ids(db_->membership.members)) {
      if (!former_.contains(listed.first)) ids_.insert(listed);
    }
    if (!db_->meta.conf_state) return;
    for (const std::uint64_t id : db_->meta.conf_state->voters) ids_.try_emplace(id, false);
    for (const std::uint64_t id : db_->meta.conf_state->learners) ids_.try_emplace(id, true);
  }

  /// Whether `ids_` is known to contain all members.
  bool has_list() const {
    // Only a member with peers writes the `lost-data` marker, and its files may come from a second
    // bootstrap.
    if (e_.lost_data || !ids_.contains(self_.value())) return false;
    const std::size_t stored = e_.db ? e_.db->membership.members.size() : 0;
    if (db_ != nullptr && stored > 0) return true;
    // If the files do not belong together, either of them may be the member's own.
    if (stored > 1 || e_.segments.empty()) return false;
    const bool has_end = e_.faults.empty() || e_.faults.back().resumed;
    if (has_end && !has_gap_before(e_.last_known())) return true;
    // Otherwise the WAL must continue from the list, and no fault may hide a membership change.
    return e_.entries.first() <= listed_at_ + 1 && superseded_through(e_) <= listed_at_ &&
           !e_.ends_before_sync && std::ranges::none_of(e_.faults, may_hide_change);
  }

  /// Takes each attribute from the newest source that has it.
  cluster::Member describe(raft::NodeId id) const {
    std::multimap<raft::Index, cluster::Member> sources;
    for (const SnapFacts& snap : e_.snaps) {
      for (const cluster::Member& member : snap.described) sources.emplace(snap.mark.index, member);
    }
    for (const auto& [index, change] : e_.conf_changes) {
      const auto context = cluster::parse_member_json(change.context.view());
      if (context) sources.emplace(index, context->member);
    }
    for (const auto& [key, published] : e_.published)
      sources.emplace(published.index, published.member);
    if (const cluster::Member* stored = e_.db ? e_.db->find_member(id.value()) : nullptr)
      sources.emplace(e_.db->foreign ? raft::Index() : applied_, *stored);
    cluster::Member out{.id = id};
    for (const auto& [index, member] : sources) {
      if (member.id == id) update_member(out, member);
    }
    return out;
  }

  /// `member add` stores only peer URLs, and a member publishes its name when it starts.
  bool is_unstarted(const cluster::Member& member) const {
    if (!member.name.empty() || !member.client_urls.empty() || member.peer_urls.empty())
      return false;
    if (db_ == nullptr || e_.entries.good_through(applied_) < e_.last_known()) return false;
    // An applied addition that the database does not list was rejected.
    return db_->find_member(member.id.value()) != nullptr ||
           std::ranges::any_of(e_.conf_changes, [&](const ConfChangeAt& at) {
             return at.index > applied_ && at.change.node_id == member.id;
           });
  }

  /// Whether an entry after `listed_at_`, up to and including `index`, is missing or corrupt.
  bool has_gap_before(raft::Index index) const {
    return e_.entries.good_through(listed_at_) < index;
  }

  const Evidence& e_;
  const MemberIds& former_;
  raft::NodeId self_;
  const schema::Summary* db_ = nullptr;  ///< null unless the database belongs to the WAL
  raft::Index applied_{};
  raft::Index listed_at_{};  ///< the index of the list from which `ids_` has started
  MemberIds ids_;            ///< maps each ID to whether the member is a learner
  std::set<raft::NodeId> removed_;
};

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

std::size_t KnownMembers::other_voters() const {
  return static_cast<std::size_t>(std::ranges::count(peers, false, &cluster::Member::is_learner));
}

KnownMembers known_members(const Evidence& evidence, const MemberIds& former) {
  return MemberSearch(evidence, former).run();
}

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
