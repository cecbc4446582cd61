#include "truss/waltool/judge.h"

#include <algorithm>
#include <array>
#include <utility>

#include "judgement_text.h"
#include "repair_plan.h"
#include "truss/waltool/start.h"
#include "truss/waltool/torn_write.h"

namespace truss::waltool {
namespace {

using raft::Index;
using raft::SnapshotMark;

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
  using Rule = Reasons::Rule;
  using Uncertainty = Reasons::Uncertainty;

 public:
  explicit Judge(const Evidence& evidence) : e_(evidence), from_(evidence) {
    out_.refusal = refusal_of(e_);
    out_.mismatches = mismatches_of(e_);
    for (const SnapFacts& snap : e_.snaps)
      if (!is_usable(snap)) reasons_.unusable_snaps.push_back(&snap);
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
    return !is_uncertain() && out_.lost.empty() && out_.covered.empty() && e_.faults.empty() &&
           out_.refusal.empty();
  }

  Judgement run() {
    if (e_.replica) return judge_replica();
    if (e_.holds_lost_writes()) {
      out_.repair.kind = RepairKind::kRefused;
      return conclude(Rule::kLostWrites, Verdict::kUnknown);
    }
    if (is_intact()) return judge_intact();
    plan_own_repair();
    if (out_.repair.kind == RepairKind::kRefused && member_repairs_everything())
      return judge_repair_by_member();
    if (out_.repair.kind != RepairKind::kRefused) plan_for_etcd();
    return conclude(Rule::kDamage, is_uncertain()       ? Verdict::kUnknown
                                   : !out_.lost.empty() ? Verdict::kLost
                                                        : repairable_verdict());
  }

  /// Concludes for the previous transaction. `fault` is that of the last one. Returns nullopt if
  /// the WAL needs a repair too, and that would lose an entry up to `needed`.
  std::optional<Judgement> roll_back(const std::string& fault, Index needed) {
    reasons_.rolled_back_fault = fault;
    if (is_intact())
      return conclude_intact(Rule::kRollback, Verdict::kSafeTrim, RepairKind::kGoBack);
    plan_own_repair();
    if (out_.repair.kind == RepairKind::kRefused || out_.repair.last < needed) return std::nullopt;
    plan_for_etcd();
    out_.repair.kind = RepairKind::kGoBack;
    out_.repair.then_repairs_wal = true;
    return conclude(Rule::kRollback, repairable_verdict());
  }

 private:
  bool is_uncertain() const { return reasons_.uncertainty != Uncertainty::kNone; }

  Judgement conclude(Rule rule, Verdict verdict) {
    reasons_.rule = rule;
    out_.verdict = verdict;
    separate_purged();
    explain_judgement(e_, from_, reasons_, out_);
    return std::move(out_);
  }

  Judgement conclude_intact(Rule rule, Verdict verdict, RepairKind kind) {
    out_.repair.kind = kind;
    out_.repair.last = e_.entries.last();
    plan_for_etcd();
    return conclude(rule, verdict);
  }

  /// Whether the WAL continues to its end from its start, or from a snapshot that it records.
  bool replica_opens_after_trim() const {
    Index base;
    for (const SnapshotMark& mark : e_.replica->intact_snaps) {
      if (mark.index <= e_.last_state.commit && std::ranges::count(e_.marks, mark) > 0)
        base = std::max(base, mark.index);
    }
    return e_.segments.front().name.first_index <= base &&
           e_.entries.good_through(base) >= out_.needed;
  }

  /// A replica's snapshot takes the place of a member's database. Its only repair is a trim.
  Judgement judge_replica() {
    const Index snapshot = e_.replica->snapshot();
    out_.refusal = e_.replica->refusal;
    const bool opens = out_.refusal.empty();
    out_.repair.last = e_.entries.last();
    if (!opens && snapshot < out_.needed)
      out_.lost = e_.entries.not_good({snapshot + 1, out_.needed});
    if (!is_uncertain() && can_trim(e_) && (opens || replica_opens_after_trim())) {
      out_.repair.kind = RepairKind::kTrim;
      out_.repair.trim_offset = e_.faults.front().begin;
    } else if (!opens) {
      out_.repair.kind = RepairKind::kRefused;
      const bool is_lost = !out_.lost.empty() && e_.packed_segment.empty();
      return conclude(Rule::kReplica, is_lost ? Verdict::kLost : Verdict::kUnknown);
    }
    return conclude(Rule::kReplica, e_.faults.empty() ? Verdict::kClean : Verdict::kSafeTrim);
  }

  Verdict repairable_verdict() const {
    return out_.covered.empty() ? Verdict::kSafeTrim : Verdict::kCovered;
  }

  /// Without a `snap` directory, only the member's forecast shows whether files are missing.
  Judgement judge_intact() {
    const bool repairs = e_.member_would(Outcome::kRepairs);
    const bool lacks_files = !e_.has_snap_dir && (repairs || e_.member_would(Outcome::kNeedsPeers));
    if (!lacks_files && !e_.member_would(Outcome::kRefuses))
      return conclude_intact(Rule::kIntact, Verdict::kClean, RepairKind::kNone);
    return repairs ? conclude_intact(Rule::kMemberObjects, Verdict::kSafeTrim, RepairKind::kRecover)
                   : conclude_intact(Rule::kMemberObjects, Verdict::kUnknown, RepairKind::kRefused);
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
    return conclude(Rule::kMemberRepairs, repairable_verdict());
  }

  /// Last entry that the log need not have, its first segment beginning behind it.
  Index purged() const { return std::max(e_.segments.front().name.first_index, Index(1)) - 1; }

  /// Returns the last entry that a snapshot has replaced: by a purge, by a restore, or because it
  /// came from a leader. No member purges beyond its newest snapshot.
  Index replaced_through() const {
    Index snapshot;
    for (const SnapshotMark& mark : e_.marks) snapshot = std::max(snapshot, mark.index);
    for (const SnapFacts& snap : e_.snaps) snapshot = std::max(snapshot, snap.mark.index);
    Index out = std::max(std::min(purged(), snapshot), overruling_mark(e_, out_.committed).index);
    for (const auto& run : e_.entries.runs())
      if (run.kind == EntryKind::kInSnapshot) out = std::max(out, run.range.last);
    return reasons_.lacks_restored_keys ? std::max(out, founded_through(e_)) : out;
  }

  /// Until the verdict, `lost` has all entries that a start would need and that no file has.
  void separate_purged() {
    const Index replaced = replaced_through();
    for (const auto& [first, last] : std::exchange(out_.lost, {})) {
      if (first <= replaced) out_.purged.push_back({first, std::min(last, replaced)});
      if (last > replaced) out_.lost.push_back({std::max(first, replaced + 1), last});
    }
  }

  void prove(Index index, const char* by) {
    if (index <= out_.committed) return;
    out_.committed = index;
    out_.committed_by = by;
  }

  /// Whether `snap` proves a commit. If the WAL has a fault, only the sync
  /// record can show that the fault does not hide the entries of that snapshot.
  bool is_usable(const SnapFacts& snap) const {
    if (!snap.readable) return false;
    const bool end_known =
        e_.faults.empty() || (e_.synced && e_.synced->log.last_index <= e_.entries.last());
    const bool ignored =
        e_.member && e_.member->outcome <= Outcome::kRepairs &&
        snap.mark.index > std::max({e_.entries.last(), e_.state.commit, from_.applied}) &&
        std::ranges::count(e_.marks, snap.mark) == 0;
    // Terms never decrease, so a later snapshot of an earlier term belongs to another history.
    const auto* last = e_.entries.find(e_.entries.last());
    if (ignored && out_.mismatches.empty() && last != nullptr && last->kind == EntryKind::kGood &&
        snap.mark.term < last->term)
      return false;
    const bool record_is_current = e_.synced && e_.synced->state.term >= e_.state.term &&
                                   e_.synced->log.last_index <= e_.entries.last();
    return !ignored || !end_known || (!from_.has_state && !record_is_current) ||
           !out_.mismatches.empty();
  }

  void find_committed() {
    prove(e_.state.commit, "hard state");
    for (const SnapshotMark& mark : e_.marks)
      if (!contradicts_entry(e_, mark)) prove(mark.index, "snapshot record");
    for (const SnapFacts& snap : e_.snaps)
      if (is_usable(snap) && !contradicts_entry(e_, snap.mark)) prove(snap.mark.index, ".snap");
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
      reasons_.lacks_restored_keys = true;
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
    if (lost.first <= from_.applied && from_.has_state && !members_known)
      reasons_.without_members.push_back({lost.first, std::min(lost.last, from_.applied)});
  }

  bool last_segment_headless() const { return e_.segments.back().records == 0; }

  bool is_all_applied() const {
    return e_.db &&
           (out_.lost.empty() || out_.lost.back().last.value() <= e_.db->meta.consistent_index);
  }

  Uncertainty first_uncertainty() const {
    using enum Reasons::Uncertainty;
    const bool missing = !out_.lost.empty() || !out_.covered.empty();
    if (!e_.packed_segment.empty()) return kCompressedSegment;
    if (e_.is_wal_only() && (missing || (!e_.faults.empty() && !can_trim(e_)))) return kWalOnly;
    if (!out_.mismatches.empty()) return kMismatch;
    if (!e_.identity && (!e_.other_programs || e_.has_db())) return kNoIdentity;
    if (last_segment_headless()) return kHeadlessSegment;
    if (std::ranges::any_of(e_.faults, &Fault::gave_up)) return kSearchLimit;
    if (missing && e_.database.goes_unnoticed() && e_.faults.empty() && is_all_applied())
      return kWrongDatabase;
    if (missing && e_.db_lost()) return kCorruptDatabase;
    if (out_.lost.empty() && is_cut_without_database(e_)) return kCutWithoutDatabase;
    if (out_.lost.empty() && is_alone_with_corrupt_end(e_, out_)) return kCorruptEnd;
    const bool forced = std::ranges::any_of(e_.conf_changes, is_forced, &ConfChangeAt::change);
    return forced && e_.db_is(DatabaseCondition::kWrongValues) ? kForcedCluster : kNone;
  }

  void find_uncertainty() {
    reasons_.uncertainty = first_uncertainty();
    // Only the database shows whether these entries are lost, and which ones a new WAL needs.
    if (reasons_.uncertainty == Uncertainty::kWalOnly)
      reasons_.unchecked = std::exchange(out_.lost, {});
    // A database that loads has applied these entries.
    if (reasons_.uncertainty == Uncertainty::kWrongDatabase) out_.lost.clear();
  }

  void plan_own_repair() {
    RepairPlan& plan = out_.repair;
    plan.kind = RepairKind::kRefused;
    if (is_uncertain() || !out_.lost.empty()) return;
    plan = plan_repair(e_, from_, out_);
    reasons_.lacks_term = plan.kind == RepairKind::kRefused && e_.identity;
    if (plan.kind != RepairKind::kRebuild) return;
    // The new WAL records only its base. etcd keeps the newest `.snap` files, so later ones could
    // make it purge the only file that it can start from.
    for (const SnapFacts& snap : e_.snaps) {
      const bool displaces_base = plan.base.index > Index(0) && snap.mark.index > plan.base.index;
      if (displaces_base || !is_usable(snap)) plan.aside.push_back(snap.name);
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
    if (!plan.members.empty() && plan.kind == RepairKind::kNone) plan.kind = RepairKind::kMembers;
  }

  const Evidence& e_;
  const StartingPoint from_;
  Judgement out_;
  Reasons reasons_;
};

/// The member decides whether the previous database transaction is usable. `newest` is the
/// judgement without a rollback, which is preferred if it needs one repair where a rollback needs
/// two.
std::optional<Judgement> judge_before(const Evidence& evidence, const Judgement& newest) {
  if (!evidence.examination.previous || evidence.holds_lost_writes() ||
      (evidence.member && !evidence.member->opens) || evidence.member_ends_at(Case::kNoCopy))
    return std::nullopt;
  Evidence before = evidence;
  before.db = evidence.examination.previous;
  before.member.reset();
  before.database = {DatabaseCondition::kReadable};
  before.examination.mismatch.clear();  // found in the damaged transaction
  Judge previous(before);
  const bool only_way =
      newest.repair.kind == RepairKind::kRefused && evidence.member_would(Outcome::kStarts);
  if (!previous.is_intact() && !only_way) return std::nullopt;
  auto out = previous.roll_back(evidence.database.error, newest.needed);
  if (out) out->refusal = refusal_of(evidence);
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
  const Judgement newest = Judge(evidence).run();
  return judge_before(evidence, newest).value_or(newest);
}

}  // namespace truss::waltool
