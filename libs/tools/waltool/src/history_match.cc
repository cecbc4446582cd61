#include <algorithm>
#include <optional>
#include <ranges>

#include "number.h"
#include "truss/waltool/evidence.h"

// Each `*_mismatch` function below compares one file with the WAL. It returns the reason why they
// cannot belong together, or an empty string if it finds no contradiction. founded_through() is the
// last bootstrap entry of a restored cluster. superseded_through() is the last snapshot from a
// leader, which replaced the entries before it.
namespace truss::waltool {
namespace {

using IdSet = std::set<std::uint64_t>;

IdSet ids_in(const raft::ConfState& conf) {
  return {std::from_range, std::views::keys(member_ids(conf))};
}

bool db_knows_any(const schema::Summary& db, const IdSet& ids) {
  return std::ranges::any_of(
      ids, [&](std::uint64_t id) { return db.find_member(id) != nullptr || db.has_removed(id); });
}

/// Returns the term of the entry at `index`, if the WAL proves it. The entries up to `commit` count
/// as committed.
std::optional<raft::Term> committed_term(const Evidence& e, raft::Index index, raft::Index commit) {
  for (const raft::SnapshotMark& snapshot : e.marks)
    if (snapshot.index == index && index > raft::Index(0)) return snapshot.term;
  return index <= commit && index > superseded_through(e) ? e.good_term(index) : std::nullopt;
}

/// Returns true if a member has applied entries since the database was created or restored. Until
/// then, a database restored by etcd 3.4 still holds the old cluster's members and term.
bool db_has_run(const Evidence& e) {
  return e.db && !e.db->membership.members.empty() && e.applied() > founded_through(e);
}

std::string snap_mismatch(const Evidence& e, const SnapFacts& snap) {
  const raft::Index at = snap.mark.index;
  if (const auto term = committed_term(e, at, e.state.commit); term && *term != snap.mark.term)
    return "the WAL has entry " + number(at) + " in term " + number(*term) +
           ", but the snapshot records a different term for that entry";
  const IdSet ids = ids_in(snap.conf_state);
  if (const auto record = e.mark_members.find(at); record != e.mark_members.end())
    return ids == ids_in(record->second)
               ? ""
               : "the WAL's record of this snapshot lists different members";
  const bool from_start = !e.conf_changes.empty() && e.entries.good_through(raft::Index(0)) >= at;
  if (from_start && at <= e.state.commit && superseded_through(e) == raft::Index(0) &&
      !std::ranges::includes(ids_in_log(e), ids))
    return "the snapshot lists a member that the WAL never added";
  // If the database fits the WAL and has reached the newest snapshot, it must know at least one of
  // that snapshot's members.
  const bool agreed = db_has_run(e) && at <= e.applied() && db_knows_any(*e.db, ids_in_log(e));
  const bool newest = !e.marks.empty() && e.marks.back() == snap.mark;
  return agreed && newest && !ids.empty() && !db_knows_any(*e.db, ids)
             ? "none of the snapshot's members appear in the database"
             : "";
}

std::string db_term_mismatch(const Evidence& e) {
  // etcd 3.4 does not update the term in the database.
  if (!db_has_run(e) || e.db->meta.term == 0 || e.db->membership.cluster_version < "3.5") return {};
  const raft::Index applied = e.applied();
  // A repair that replaces the database commits the WAL's entries up to the applied one.
  const auto term = committed_term(e, applied, e.db_lost() ? applied : e.state.commit);
  if (!term || term->value() == e.db->meta.term) return {};
  return "entry " + number(applied) + " has term " + std::to_string(e.db->meta.term) +
         " in the database but term " + number(*term) + " in the WAL";
}

std::string db_members_mismatch(const Evidence& e) {
  // A corrupt WAL may have lost the membership changes that this check relies on.
  if (e.db->membership.members.empty() || !e.faults.empty() ||
      (!db_has_run(e) && e.db->meta.term != 1))
    return {};
  const std::uint64_t self = e.identity->node_id.value();
  const std::string whose = "the WAL belongs to member " + schema::member_key(self);
  if (!db_knows_any(*e.db, ids_in_log(e)))
    return whose + ", but the database lists no member of that cluster";
  const bool logged = std::ranges::any_of(e.conf_changes, [&](const ConfChangeAt& at) {
    return at.change.type == raft::ConfChangeType::kRemoveNode && at.change.node_id.value() == self;
  });
  const bool removed = e.db->find_member(self) == nullptr && e.db->has_removed(self);
  // The WAL must contain the removal only if it has the entries that the database has applied.
  const bool would_tell = e.entries.last() >= e.applied() && superseded_through(e) < e.applied();
  return removed && !logged && would_tell
             ? whose + ", which the database lists as removed although no WAL entry removes it"
             : "";
}

}  // namespace

std::set<std::uint64_t> ids_in_log(const Evidence& e) {
  IdSet out = {e.identity->node_id.value()};
  for (const ConfChangeAt& at : e.conf_changes) out.insert(at.change.node_id.value());
  for (const auto& [index, conf] : e.mark_members) out.merge(ids_in(conf));
  return out;
}

raft::Index superseded_through(const Evidence& evidence) {
  raft::Index out{};
  for (const raft::SnapshotMark& snapshot : evidence.marks) {
    const auto* run = evidence.entries.find(snapshot.index);
    if (!run || run->term != snapshot.term) out = std::max(out, snapshot.index);
  }
  return out;
}

std::vector<Mismatch> mismatches_of(const Evidence& e) {
  std::vector<Mismatch> out;
  if (!e.identity) return out;
  if (e.db) {
    for (const std::string& why :
         {e.examination.mismatch, db_term_mismatch(e), db_members_mismatch(e)})
      if (!why.empty()) out.push_back({"the database does not belong to this WAL: " + why});
  }
  for (const SnapFacts& snap : e.snaps) {
    const std::string why = snap.readable ? snap_mismatch(e, snap) : "";
    if (!why.empty())
      out.push_back({snap.name + " does not belong to this WAL: " + why, snap.name});
  }
  if (out.empty() && e.db && e.member_ends_at(Case::kForeignDatabase)) {
    out.push_back(
        {std::string("the database does not belong to this WAL: ") +
         (e.db->meta.consistent_index == 0 ? "it has keys but no consistent index"
                                           : "it comes from a restore or from another cluster")});
  }
  return out;
}

}  // namespace truss::waltool
