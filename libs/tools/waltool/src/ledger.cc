#include "ledger.h"

#include <algorithm>
#include <utility>

#include "number.h"
#include "truss/wal/unfinished_write.h"
#include "truss/waltool/known_members.h"

// A `.snap` file is `bare` if it has no v2 data. A fault is `resumed` if intact records follow it.
// The sync record says how far the WAL was synced.
namespace truss::waltool {
namespace {

/// One flipped bit cannot hide both the type of an entry and the address in it.
bool may_hide_addition(const Fault& fault, const cluster::Member& member) {
  const auto names_it = [&](const std::string& url) {
    return fault.suspects.front().data.contains(url);
  };
  return may_hide_change(fault) ||
         (!fault.no_entries && std::ranges::any_of(member.peer_urls, names_it));
}

/// Whether `fault` may have destroyed entries of which neither the sync record nor the name of a
/// later segment tells, and no crash can have caused it.
bool is_unexplained(const Evidence& e, const Fault& fault) {
  if (fault.corrected || fault.no_entries || wal::is_only_unusual(fault) ||
      fault.segment + 1 != e.segments.size() || fault.begin == 0 ||
      wal::may_be_unfinished_write(fault, e.segments.size()))
    return false;
  return !e.synced || e.synced->state.term < e.state.term ||
         e.synced->end < wal::Position{e.segments.back().name.sequence, fault.end};
}

/// Whether entries after `kept` may have been in the place of `fault`, or follow it.
bool reaches_beyond(const Evidence& e, const Fault& fault, Index kept) {
  const Index last = e.entries.last();
  if (!fault.resumed || last > kept) return true;
  // If no entry follows the fault, only a single record has a known index.
  const bool ends_entries =
      last == e.readable.entries.last() ||
      std::ranges::any_of(fault.suspects, [&](const Suspect& s) { return s.index == last + 1; });
  return ends_entries && (fault.kind != FaultKind::kBitFlip || kept == last);
}

}  // namespace

SnapshotMark overruling_mark(const Evidence& e, Index committed) {
  SnapshotMark out;
  for (const SnapshotMark& snapshot : e.marks) {
    if (snapshot.index > out.index && snapshot.index <= committed && e.contradicts(snapshot))
      out = snapshot;
  }
  return out;
}

bool has_corrupt_end(const Evidence& evidence, Index known) {
  const Index kept = std::max(known, evidence.entries.good_through(known));
  return std::ranges::any_of(evidence.faults, [&](const Fault& fault) {
    return is_unexplained(evidence, fault) && reaches_beyond(evidence, fault, kept);
  });
}

bool is_alone_with_corrupt_end(const Evidence& e, const Judgement& judgement) {
  return e.member_would(Outcome::kRefuses) &&
         (e.member_ends_at(Case::kNoCopy) || has_corrupt_end(e, judgement.needed)) &&
         known_members(e, judgement.former_members).other_voters() == 0;
}

Ledger::Ledger(const Evidence& evidence) : e(evidence), has_state(e.has_usable_db()) {
  found.refusal = refusal_of(e);
  found.mismatches = mismatches_of(e);
  find_starting_point();
  find_committed();
  find_former_members();
  find_missing();
  const std::vector<std::string> doubts = find_uncertainty();
  uncertain = !doubts.empty();
  findings.insert(findings.end(), doubts.begin(), doubts.end());
  if (const auto term = term_of_applied(); has_state && term)
    found.applied = SnapshotMark{applied, *term};
}

bool Ledger::can_trim() const {
  return e.faults.size() == 1 && !e.ends_before_sync && !e.faults.front().resumed &&
         e.faults.front().segment + 1 == e.segments.size();
}

void Ledger::find_starting_point() {
  const Bootstrap bootstrap = bootstrap_of(e);
  if (const Start start = start_of(e, bootstrap); start.received_db) received = start.snapshot;
  applied = std::max(has_state ? e.applied() : Index(), received.index);
  const auto file = std::ranges::find_if(e.snaps, [this](const SnapFacts& s) {
    return s.readable && !s.bare && s.mark.index <= applied;
  });
  if (file != e.snaps.end()) snapshot_index = file->mark.index;
  for (const SnapshotMark& snapshot : e.marks) {
    if (bootstrap == Bootstrap::kRecords && snapshot.index <= applied)
      snapshot_index = std::max(snapshot_index, snapshot.index);
  }
  if (file != e.snaps.end() && file->mark.index == snapshot_index) snap = &*file;
}

std::optional<raft::Term> Ledger::term_of_applied() const {
  for (const SnapshotMark& snapshot : e.marks)
    if (snapshot.index == applied) return snapshot.term;
  const auto* run = e.entries.find(applied);
  if (run && (run->kind == EntryKind::kGood || run->kind == EntryKind::kUnverified))
    return run->term;
  if (e.db && e.db->meta.term != 0) return raft::Term(e.db->meta.term);
  // Terms never decrease, so an entry between two entries of one term has that term too.
  const EntryRuns::Run* before = nullptr;
  const EntryRuns::Run* after = nullptr;
  for (const auto& other : e.entries.runs()) {
    if (other.kind != EntryKind::kGood) continue;
    if (other.range.last < applied) before = &other;
    if (other.range.first > applied && !after) after = &other;
  }
  if (before && after && before->term == after->term) return before->term;
  // The lost end of the WAL may have begun a new term. A wrong guess would keep every leader from
  // appending to this log.
  const bool bounded = applied <= std::max(e.state.commit, e.synced_through);
  if (!bounded && e.member_would(Outcome::kNeedsPeers)) return std::nullopt;
  if (before && !after && before->term == e.state.term) return before->term;
  return std::nullopt;
}

/// Returns the last entry before the first segment.
Index Ledger::purged() const { return std::max(e.segments.front().name.first_index, Index(1)) - 1; }

Index Ledger::replaced_through() const {
  Index snapshot;
  for (const SnapshotMark& mark : e.marks) snapshot = std::max(snapshot, mark.index);
  for (const SnapFacts& file : e.snaps) snapshot = std::max(snapshot, file.mark.index);
  // No member purges beyond its newest snapshot.
  Index out = std::max(std::min(purged(), snapshot), overruling_mark(e, found.committed).index);
  for (const auto& run : e.entries.runs())
    if (run.kind == EntryKind::kInSnapshot) out = std::max(out, run.range.last);
  return lacks_restored_keys_ ? std::max(out, founded_through(e)) : out;
}

bool Ledger::is_usable(const SnapFacts& file) const {
  if (!file.readable) return false;
  // A file that is ahead of everything else is a leftover if the member starts without it.
  const bool member_ignores_it =
      e.member_starts() && found.mismatches.empty() &&
      file.mark.index > std::max({e.entries.last(), e.state.commit, applied}) &&
      std::ranges::count(e.marks, file.mark) == 0;
  if (!member_ignores_it) return true;
  // Terms never decrease, so a later snapshot of an earlier term belongs to another history.
  if (file.mark.term < e.good_term(e.entries.last())) return false;
  // Only the sync record can show that a fault does not hide the entries of that snapshot.
  const bool record_confirms_end = e.synced && e.synced->log.last_index <= e.entries.last();
  if (!e.faults.empty() && !record_confirms_end) return true;
  // Without a database, only a current sync record shows that the WAL was not truncated.
  return !has_state && (!record_confirms_end || e.synced->state.term < e.state.term);
}

void Ledger::find_committed() {
  const auto prove = [this](Index index, const char* by) {
    if (index <= found.committed) return;
    found.committed = index;
    found.committed_by = by;
  };
  prove(e.state.commit, "hard state");
  for (const SnapshotMark& mark : e.marks)
    if (!e.contradicts(mark)) prove(mark.index, "snapshot record");
  for (const SnapFacts& file : e.snaps)
    if (is_usable(file) && !e.contradicts(file.mark)) prove(file.mark.index, ".snap");
  prove(e.applied(), "db");
  found.needed = std::max(found.committed, e.synced_through);
}

/// Returns the members at the applied entry, according to the snapshot and the readable changes.
MemberIds Ledger::expected_members() const {
  MemberIds out = snap ? snap->members : MemberIds();
  for (const auto& [index, change] : e.conf_changes) {
    if (index > snapshot_index && index <= applied) cluster::replay_change(change, out);
  }
  return out;
}

/// Returns the members that only the database lists. A restore by etcd 3.4 leaves those of the
/// old cluster there, and a repair that adopted them would lose the quorum.
MemberIds Ledger::unconfirmed_members() const {
  if (!has_state || !snap || !e.db->foreign || e.db->meta.conf_state) return {};
  MemberIds listed = member_ids(e.db->membership.members);
  for (const auto& [id, learner] : expected_members()) listed.erase(id);
  return listed;
}

/// An unconfirmed member is a former one if no unreadable entry can have added it.
void Ledger::find_former_members() {
  if (snapshot_index < std::max(purged(), superseded_through(e)) || e.entries.last() < applied)
    return;
  for (const auto& listed : unconfirmed_members()) {
    const auto hides = [&](const Fault& f) {
      return may_hide_addition(f, *e.db->find_member(listed.first));
    };
    if (std::ranges::none_of(e.faults, hides)) found.former_members.insert(listed);
  }
}

/// Whether the database lists the members at the applied entry. In 3.4, a restore can break that.
bool Ledger::knows_members() const {
  if (!has_state || e.db->membership.members.empty()) return false;
  if (e.db->meta.conf_state) return true;
  if (!found.former_members.empty()) return false;
  if (founded_through(e) > Index(0) && !unconfirmed_members().empty()) return false;
  return std::ranges::all_of(expected_members(), [&](const auto& member) {
    return e.db->find_member(member.first) != nullptr || e.db->has_removed(member.first);
  });
}

/// Divides the entries that the WAL lacks into those that the database covers and the lost ones.
void Ledger::find_missing() {
  // Without the snapshot that replaced the purged entries, they are missing too.
  const Index low = e.has_snap_dir ? std::min(purged(), snapshot_index) : purged();
  if (found.needed <= low) return;
  lacks_restored_keys_ = e.has_snap_dir && applied == Index(0) && founded_through(e) > Index(0);
  if (lacks_restored_keys_) {
    found.lost.push_back({Index(1), founded_through(e)});
    findings.emplace_back(
        "the cluster was restored from a snapshot, and the keys of that snapshot were stored "
        "only in the database");
  }
  // The entries before a leader's snapshot cannot take the place of its database.
  EntryRuns entries = e.entries;
  if (e.has_snap_dir) entries.doubt({applied + 1, overruling_mark(e, found.committed).index});
  // A WAL alone cannot show what became of the snapshots that it records.
  const Index in_snapshot = e.has_snap_dir ? std::min(snapshot_index, applied) : found.needed;
  const Index covered = knows_members() ? applied : std::min(applied, snapshot_index);
  for (const auto& [first, last] : entries.not_good({low + 1, found.needed}, in_snapshot)) {
    if (first <= covered) found.covered.push_back({first, std::min(last, covered)});
    if (last <= covered) continue;
    const Index first_lost = std::max(first, covered + 1);
    found.lost.push_back({first_lost, last});
    if (first_lost > applied || !has_state) continue;
    findings.push_back(
        entry_span({first_lost, std::min(last, applied)}) +
        ": the database contains these changes, but the cluster membership cannot be recovered, "
        "because the database's member list may be wrong and no .snap file covers these entries");
  }
}

/// Returns the first reason why the files do not show whether data is lost, or no line.
std::vector<std::string> Ledger::find_uncertainty() {
  const bool missing = !found.lost.empty() || !found.covered.empty();
  std::vector<std::string> lines;
  if (!e.packed_segment.empty()) return {e.packed_segment};
  if (e.is_wal_only() && (missing || (!e.faults.empty() && !can_trim()))) {
    for (const IndexRange& range : std::exchange(found.lost, {}))
      lines.push_back(entry_span(range) + ": missing from the WAL");
    lines.emplace_back(
        "the WAL is damaged, and only the member's database can show whether data is lost");
  } else {
    for (const Mismatch& mismatch : found.mismatches) lines.push_back(mismatch.why);
  }
  if (!lines.empty()) return lines;
  if (!e.identity && (!e.other_programs || e.has_db()))
    return {
        "no METADATA record is readable, so the member and cluster that own this WAL are "
        "unknown"};
  if (e.segments.back().records == 0)
    return {
        "the header of the last WAL segment is missing although it had been synced, so the "
        "segment may also have lost entries"};
  if (std::ranges::any_of(e.faults, &Fault::gave_up))
    return {
        "walctl reached its search limit while looking for valid records after the corrupt "
        "region, so more records may exist"};
  if (missing && e.database.goes_unnoticed() && e.faults.empty() && e.db &&
      (found.lost.empty() || found.lost.back().last <= e.applied())) {
    found.lost.clear();  // A database that loads has applied these entries.
    return {"the WAL is intact, but does not reach back far enough to rebuild the database"};
  }
  if (missing && e.db_lost())
    return {std::string("the database is ") +
            (e.db_is(DatabaseCondition::kOtherFile) ? "unreadable" : "corrupt") +
            ", and the WAL is not complete enough to rebuild it: " + e.database.error};
  if (found.lost.empty() && e.is_cut_without_database())
    return {
        "the WAL breaks off and the database is missing or unreadable; no crash causes both, "
        "so acknowledged writes may be lost"};
  if (found.lost.empty() && is_alone_with_corrupt_end(e, found))
    return {
        "the end of the WAL is corrupt or missing, no crash explains that, and no other member "
        "has a copy, so acknowledged writes may be lost"};
  if (e.db_is(DatabaseCondition::kWrongValues) && e.was_forced())
    return {
        "the WAL cannot replace the database, because it may lack the last writes before "
        "--force-new-cluster"};
  return {};
}

}  // namespace truss::waltool
