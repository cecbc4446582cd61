#include "truss/waltool/judge.h"

#include <algorithm>
#include <array>
#include <utility>

#include "number.h"
#include "repair_plan.h"
#include "truss/waltool/start.h"

namespace truss::waltool {
namespace {

using raft::Index;
using raft::SnapshotMark;

std::string text(const IndexRange& range) {
  return range.first == range.last ? "entry " + number(range.first)
                                   : "entries " + number(range.first) + " to " + number(range.last);
}

/// One flipped bit cannot hide both the type of an entry and the address in it.
bool may_hide_addition(const Fault& fault, const cluster::Member& member) {
  if (fault.no_entries) return false;
  if (fault.kind != FaultKind::kBitFlip || fault.suspects.size() != 1) return true;
  const Suspect& entry = fault.suspects.front();
  return entry.conf_change || std::ranges::any_of(member.peer_urls, [&](const std::string& url) {
           return entry.data.find(url) != std::string::npos;
         });
}

/// Decides the verdict in three steps. The constructor finds what is committed, covered and lost.
/// plan_own_repair() finds out whether walctl can repair that. Only then does run() choose the
/// verdict, together with the member's forecast.
class Judge {
 public:
  explicit Judge(const Evidence& evidence) : e_(evidence), from_(evidence) {
    out_.refusal = refusal_of(e_);
    out_.mismatches = mismatches_of(e_);
    find_committed();
    out_.needed = std::max(out_.committed, e_.synced_through);
    find_former_members();
    sort_missing();
    find_uncertainty();
    if (const auto term = term_of_applied(e_, from_); from_.has_state && term)
      out_.applied = SnapshotMark{from_.applied, *term};
  }

  /// Whether nothing is corrupt or missing, and etcd starts on the files.
  bool is_intact() const {
    return !uncertain_ && out_.lost.empty() && out_.covered.empty() && e_.faults.empty() &&
           out_.refusal.empty();
  }

  Judgement run() {
    if (is_intact()) return judge_intact();
    explain();
    plan_own_repair();
    if (out_.repair.kind == RepairKind::kRefused && member_repairs_everything())
      return judge_repair_by_member();
    if (out_.repair.kind != RepairKind::kRefused) plan_for_etcd();
    note_exclusions();
    return conclude(uncertain_           ? Verdict::kUnknown
                    : !out_.lost.empty() ? Verdict::kLost
                                         : repairable_verdict());
  }

  /// The directory may hold the only copy of writes that its cluster has lost.
  Judgement forbid_repair() {
    out_.why = {"the cluster has lost writes that this member had committed"};
    explain();
    out_.repair.kind = RepairKind::kRefused;
    return conclude(Verdict::kUnknown);
  }

  /// Returns the judgement of a WAL that is_intact(). `why` comes before the other reasons.
  Judgement conclude_intact(Verdict verdict, RepairKind kind, std::vector<std::string> why) {
    out_.why = std::move(why);
    out_.repair.kind = kind;
    out_.repair.last = e_.entries.last();
    explain();
    plan_for_etcd();
    note_exclusions();
    return conclude(verdict);
  }

 private:
  Judgement conclude(Verdict verdict) {
    out_.verdict = verdict;
    return std::move(out_);
  }

  Verdict repairable_verdict() const {
    return out_.covered.empty() ? Verdict::kSafeTrim : Verdict::kCovered;
  }

  /// Without a `snap` directory, only the member's forecast shows whether files are missing.
  Judgement judge_intact() {
    const bool repairs = e_.member_would(Outcome::kRepairs);
    const bool lacks_files = !e_.has_snap_dir && (repairs || e_.member_would(Outcome::kNeedsPeers));
    if (!lacks_files && !e_.member_would(Outcome::kRefuses))
      return conclude_intact(Verdict::kClean, RepairKind::kNone, {});
    const char* why = e_.has_snap_dir
                          ? "the WAL is intact, but a Truss member cannot start on this directory"
                          : "the WAL is intact, but member/snap and its database are missing";
    return repairs ? conclude_intact(Verdict::kSafeTrim, RepairKind::kRecover, {why})
                   : conclude_intact(Verdict::kUnknown, RepairKind::kRefused, {why});
  }

  /// The member's repair counts if it reaches every entry that is known to be committed or synced,
  /// and if the corruption is of a kind that a member notices.
  bool member_repairs_everything() const {
    return e_.member_would(Outcome::kRepairs) && e_.member->last_index >= out_.needed &&
           out_.mismatches.empty() && e_.packed_segment.empty() &&
           (!e_.database.goes_unnoticed() || e_.examination.previous);
  }

  Judgement judge_repair_by_member() {
    out_.covered.insert(out_.covered.end(), out_.lost.begin(), out_.lost.end());
    std::ranges::sort(out_.covered, {}, &IndexRange::first);
    out_.lost.clear();
    out_.repair.kind = RepairKind::kRecover;
    out_.repair.last = e_.member->last_index;
    out_.why = {"the files together hold a good copy of everything up to entry " +
                number(out_.repair.last)};
    if (e_.db_lost()) out_.why.push_back("the database is corrupt: " + e_.database.error);
    return conclude(repairable_verdict());
  }

  /// Last entry that the log need not have, its first segment beginning behind it.
  Index purged() const { return std::max(e_.segments.front().name.first_index, Index(1)) - 1; }

  void prove(Index index, const char* by) {
    if (index <= out_.committed) return;
    out_.committed = index;
    out_.committed_by = by;
  }

  /// Returns why `snap` proves no commit, or an empty string. If the WAL has a fault, only the sync
  /// record can show that the fault does not hide the entries of that snapshot.
  std::string objection_to(const SnapFacts& snap) const {
    if (!snap.readable) return snap.error;
    const bool end_known =
        e_.faults.empty() || (e_.synced && e_.synced->log.last_index <= e_.entries.last());
    const bool ignored =
        e_.member && e_.member->outcome <= Outcome::kRepairs &&
        snap.mark.index > std::max({e_.entries.last(), e_.state.commit, from_.applied}) &&
        std::ranges::count(e_.marks, snap.mark) == 0;
    if (!ignored || !end_known || !from_.has_state || !out_.mismatches.empty()) return {};
    return "it is newer than the WAL and the database, as after a rollback to a backup, so the "
           "member ignores it";
  }

  void find_committed() {
    prove(e_.state.commit, "hard state");
    for (const SnapshotMark& mark : e_.marks)
      if (!contradicts_entry(e_, mark)) prove(mark.index, "snapshot record");
    for (const SnapFacts& snap : e_.snaps)
      if (objection_to(snap).empty() && !contradicts_entry(e_, snap.mark))
        prove(snap.mark.index, ".snap");
    if (e_.db) prove(Index(e_.db->meta.consistent_index), "db");
  }

  /// Members by the snapshot and the readable changes behind it, as of the db.
  MemberIds expected_members() const {
    MemberIds out = from_.snap ? from_.snap->members : MemberIds();
    for (const auto& [index, change] : e_.conf_changes) {
      if (index > from_.snapshot_index && index <= from_.applied)
        cluster::replay_change(change, out);
    }
    return out;
  }

  /// Returns the members that only the database lists. A restore by etcd 3.4 leaves those of the
  /// old cluster there, and a repair that adopted them would lose the quorum.
  MemberIds unconfirmed_members() const {
    if (!from_.has_state || !from_.snap || !e_.db->foreign || e_.db->meta.conf_state) return {};
    MemberIds listed = member_ids(e_.db->membership.members);
    for (const auto& [id, learner] : expected_members()) listed.erase(id);
    return listed;
  }

  /// An unconfirmed member is a former one if no unreadable entry can have added it.
  void find_former_members() {
    if (from_.snapshot_index < std::max(purged(), superseded_through(e_)) ||
        e_.entries.last() < from_.applied)
      return;
    for (const auto& listed : unconfirmed_members()) {
      const auto hides = [&](const Fault& f) {
        return may_hide_addition(f, *e_.db->find_member(listed.first));
      };
      if (std::ranges::none_of(e_.faults, hides)) out_.former_members.insert(listed);
    }
  }

  /// The db has the members as of what it has applied: from 3.5 on always; before, it may lack some
  /// after a restore.
  bool knows_members() const {
    if (!from_.has_state || e_.db->membership.members.empty()) return false;
    if (e_.db->meta.conf_state) return true;
    if (!out_.former_members.empty()) return false;
    if (founded_through(e_) > Index(0) && !unconfirmed_members().empty()) return false;
    return std::ranges::all_of(expected_members(), [&](const auto& member) {
      return e_.db->find_member(member.first) != nullptr || e_.db->has_removed(member.first);
    });
  }

  /// What the log should hold and does not: what the db has, and what is lost.
  void sort_missing() {
    Index low = purged();
    // Without the snapshot that the purged entries were in, they are missing too.
    if (e_.has_snap_dir) low = std::min(low, from_.snapshot_index);
    if (out_.needed <= low) return;
    // A bare log can't tell what became of the snapshots it names.
    const Index brought =
        e_.has_snap_dir ? std::min(from_.snapshot_index, from_.applied) : out_.needed;
    const bool members_known = knows_members();
    const Index founded = founded_through(e_);
    if (e_.has_snap_dir && from_.applied == Index(0) && founded > Index(0)) {
      out_.lost.push_back({Index(1), founded});
      out_.why.emplace_back(
          "the cluster was restored from a snapshot, and the keys of that snapshot were stored "
          "only in the database");
    }
    // The entries before a leader's snapshot cannot take the place of its database.
    EntryRuns entries = e_.entries;
    if (e_.has_snap_dir)
      entries.doubt({from_.applied + 1, overruling_mark(e_, out_.committed).index});
    for (const IndexRange& range : entries.not_good({low + 1, out_.needed}, brought))
      split(range, members_known);
  }

  void split(const IndexRange& range, bool members_known) {
    // Up to here the db has the effects of entries, whatever they were.
    const Index through = std::min(
        range.last, members_known ? from_.applied : std::min(from_.applied, from_.snapshot_index));
    if (through >= range.first) out_.covered.push_back({range.first, through});
    if (through >= range.last) return;
    const IndexRange lost{std::max(range.first, through + 1), range.last};
    out_.lost.push_back(lost);
    if (lost.first <= from_.applied && from_.has_state && !members_known) {
      out_.why.push_back(text({lost.first, std::min(lost.last, from_.applied)}) +
                         ": the database contains these changes, but the cluster membership cannot "
                         "be recovered, because the database's member list may be wrong and no "
                         ".snap file covers these entries");
    }
  }

  bool last_segment_headless() const { return e_.segments.back().records == 0; }

  bool is_all_applied() const {
    return e_.db &&
           (out_.lost.empty() || out_.lost.back().last.value() <= e_.db->meta.consistent_index);
  }

  /// Finds the reason, if any, why the files do not show whether data is lost.
  void find_uncertainty() {
    const bool gave_up = std::ranges::any_of(e_.faults, &Fault::gave_up);
    const bool missing = !out_.lost.empty() || !out_.covered.empty();
    if (!e_.packed_segment.empty()) {
      unknown(e_.packed_segment);
    } else if (e_.is_wal_only() && (missing || (!e_.faults.empty() && !can_trim(e_)))) {
      // Only the database shows whether these entries are lost, and which ones a new WAL needs.
      for (const IndexRange& range : std::exchange(out_.lost, {}))
        out_.why.push_back(text(range) + ": missing from the WAL");
      unknown("the WAL is damaged, and only the member's database can show whether data is lost");
    } else if (!out_.mismatches.empty()) {
      for (const Mismatch& mismatch : out_.mismatches) unknown(mismatch.why);
    } else if (!e_.identity && (!e_.other_programs || e_.has_db())) {
      unknown(
          "no METADATA record is readable, so the member and cluster that own this WAL are "
          "unknown");
    } else if (last_segment_headless()) {
      unknown(
          "the header of the last WAL segment is missing although it had been synced, so the "
          "segment may also have lost entries");
    } else if (gave_up) {
      unknown(
          "walctl reached its search limit while looking for valid records after the corrupt "
          "region, so more records may exist");
    } else if (missing && e_.database.goes_unnoticed() && e_.faults.empty() && is_all_applied()) {
      // These entries were never in this WAL or were purged, which is no loss.
      out_.lost.clear();
      unknown("the WAL is intact, but does not reach back far enough to rebuild the database");
    } else if (missing && e_.db_lost()) {
      unknown(std::string(e_.db_is(DatabaseCondition::kOtherFile) ? "the database is unreadable"
                                                                  : "the database is corrupt") +
              ", and the WAL is not complete enough to rebuild it: " + e_.database.error);
    } else if (e_.db_is(DatabaseCondition::kWrongValues) &&
               std::ranges::any_of(e_.conf_changes, is_forced, &ConfChangeAt::change)) {
      unknown(
          "the WAL cannot replace the database, because it may lack the last writes before "
          "--force-new-cluster");
    }
  }

  void unknown(std::string why) {
    uncertain_ = true;
    out_.why.push_back(std::move(why));
  }

  void explain() {
    if (e_.other_programs)
      out_.why.emplace_back(
          "this WAL uses etcd's format but belongs to another program, so only its records were "
          "checked");
    if (!e_.examination.unchecked.empty()) out_.why.push_back(e_.examination.unchecked);
    if (e_.db_is(DatabaseCondition::kWrongValues))
      out_.why.push_back("the database is corrupt: " + e_.database.error +
                         "; etcd and Truss do not notice that");
    else if (e_.database.goes_unnoticed())
      out_.why.push_back(e_.database.error +
                         "; etcd and Truss do not notice that. Unless you deleted these records on "
                         "purpose, for example with bbolt, the disk has lost a write");
    else if (e_.faults.empty() && !out_.refusal.empty())
      out_.why.push_back(std::string("etcd cannot start on this directory") +
                         (e_.db && e_.db_lost() ? ", or serves corrupt data: " : ": ") +
                         out_.refusal);
    if (e_.faults.empty() && e_.ends_before_sync)
      out_.why.push_back(
          "the WAL is older than its sync record, as in a copy or a restored backup; "
          "the member starts without any entries after " +
          number(e_.entries.last()) + ", unless other members still have them");
    for (const SnapFacts& snap : e_.snaps)
      if (const std::string why = objection_to(snap); !why.empty())
        out_.why.push_back(snap.name + " is unusable: " + why);
    if (out_.committed > Index(0))
      out_.why.push_back("entries up to " + number(out_.committed) +
                         " are committed, according to the " + out_.committed_by);
    if (e_.synced_through > out_.committed)
      out_.why.push_back("entries up to " + number(e_.synced_through) +
                         " must have been synced to disk, according to the sync record or to a "
                         "later write after the corrupt region");
    for (const IndexRange& range : out_.covered)
      out_.why.push_back(text(range) +
                         ": these changes are missing from the WAL but present in the database, "
                         "which has applied entries up to " +
                         number(from_.applied));
    for (const IndexRange& range : out_.lost) out_.why.push_back(text(range) + ": lost");
  }

  void plan_own_repair() {
    RepairPlan& plan = out_.repair;
    plan.kind = RepairKind::kRefused;
    if (uncertain_ || !out_.lost.empty()) return;
    plan = plan_repair(e_, from_, out_);
    if (plan.kind == RepairKind::kRefused && e_.identity)
      out_.why.push_back("cannot repair: a new WAL would have to start after entry " +
                         number(from_.applied) + ", but the term of that entry is unknown");
    if (plan.kind != RepairKind::kRebuild) return;
    // The new WAL records only its base. etcd keeps the newest `.snap` files, so later ones could
    // make it purge the only file that it can start from.
    for (const SnapFacts& snap : e_.snaps) {
      const bool displaces_base = plan.base.index > Index(0) && snap.mark.index > plan.base.index;
      if (displaces_base || !objection_to(snap).empty()) plan.aside.push_back(snap.name);
    }
    if (e_.has_db() && !from_.has_state) plan.aside.emplace_back("db");
  }

  /// Adds what later releases of etcd need besides the repair.
  void plan_for_etcd() {
    RepairPlan& plan = out_.repair;
    const bool rebuilt = plan.kind == RepairKind::kRebuild;
    out_.before_3_7 = before_3_7(
        e_, rebuilt ? plan.base.index : start_of(e_, Bootstrap::kRecords).snapshot.index);
    plan.members = member_drift(e_);
    if (plan.members.empty()) return;
    out_.why.push_back("the database " + drift_text(e_, plan.members));
    if (plan.kind == RepairKind::kNone) plan.kind = RepairKind::kMembers;
  }

  void note_exclusions() {
    for (const Fault& fault : e_.faults) {
      if (fault.segment + 1 != e_.segments.size() || fault.resumed) continue;
      out_.cannot_exclude.push_back("the corrupt end of the WAL may have held entries after " +
                                    number(e_.entries.last()) +
                                    ", a vote or a term; if that data had been synced, this member "
                                    "has lost state that it acknowledged");
    }
    if (e_.faults.empty())
      out_.cannot_exclude.push_back(
          "the WAL may have been truncated exactly at a record boundary, which leaves no trace");
    for (const IndexRange& range : e_.entries.not_good({e_.entries.first(), e_.entries.last()})) {
      if (range.last <= out_.needed) continue;
      out_.cannot_exclude.push_back(text({std::max(range.first, out_.needed + 1), range.last}) +
                                    ": this part of the WAL is corrupt and may have been "
                                    "committed, although no file records such a commit");
    }
    if (!e_.has_snap_dir)
      out_.cannot_exclude.push_back(
          "the WAL may not match its database: no database was found to compare it with");
    if (e_.faults.empty() && e_.has_snap_dir && from_.applied > e_.entries.last())
      out_.cannot_exclude.push_back(
          "this may be an outdated copy of the WAL, because the database is newer: if the member "
          "keeps its WAL in another directory, pass that directory as --wal-dir");
    if (from_.received.index > Index(0))
      out_.cannot_exclude.push_back("the database that was received with the snapshot at entry " +
                                    number(from_.received.index) +
                                    " may be corrupt: its contents were not checked");
    if (e_.examination.lacks_checksums)
      out_.cannot_exclude.push_back(
          "a lease, user or role may be corrupt: the database has no checksums");
    if (e_.examination.doubt == Examination::Doubt::kNoCommonWrite)
      out_.cannot_exclude.push_back(
          "the database may come from a different cluster history: the database contains none of "
          "the WAL's writes");
    if (e_.examination.doubt == Examination::Doubt::kKeptChanging)
      out_.cannot_exclude.push_back(
          "the database may lack records: it kept changing, so only its pages were checked");
  }

  const Evidence& e_;
  const StartingPoint from_;
  Judgement out_;
  bool uncertain_ = false;
};

/// The member decides whether the previous database transaction is usable. Returns nullopt unless
/// etcd would need no other repair than the same rollback.
std::optional<Judgement> judge_before(const Evidence& evidence) {
  if (!evidence.examination.previous || (evidence.member && !evidence.member->opens))
    return std::nullopt;
  Evidence before = evidence;
  before.db = evidence.examination.previous;
  before.member.reset();
  before.database = {DatabaseCondition::kReadable};
  before.examination.mismatch.clear();  // found in the damaged transaction
  Judge previous(before);
  if (!previous.is_intact()) return std::nullopt;
  Judgement out = previous.conclude_intact(
      Verdict::kSafeTrim, RepairKind::kGoBack,
      {"the last database transaction is corrupt: " + evidence.database.error,
       "the previous transaction is intact and includes entries up to " +
           std::to_string(evidence.examination.previous->meta.consistent_index) +
           ", and the WAL has the rest; a Truss member rolls back automatically at startup, "
           "but etcd needs walctl repair"});
  out.refusal = refusal_of(evidence);
  return out;
}

}  // namespace

std::string verdict_name(Verdict verdict) {
  constexpr std::array kNames = {"CLEAN", "SAFE-TRIM", "COVERED", "LOST", "UNKNOWN"};
  return kNames.at(static_cast<std::size_t>(verdict));
}

int verdict_exit_code(Verdict verdict) {
  return verdict == Verdict::kClean ? 0 : 9 + static_cast<int>(verdict);
}

Judgement judge(const Evidence& evidence) {
  if (evidence.member_ends_at(Case::kLostCommit)) return Judge(evidence).forbid_repair();
  if (auto before = judge_before(evidence)) return *std::move(before);
  return Judge(evidence).run();
}

}  // namespace truss::waltool
