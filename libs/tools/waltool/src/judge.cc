#include "truss/waltool/judge.h"

#include <algorithm>
#include <array>
#include <utility>

#include "ledger.h"
#include "truss/common/check.h"
#include "truss/recovery/wal_repair.h"
#include "truss/waltool/known_members.h"

// The member's recovery table has decided what a Truss member does, and `Evidence::member` holds
// that decision. The rows in this file turn it into a verdict. They add what only a stopped
// directory needs: etcd must start on it too, and no peer can supply an entry.
namespace truss::waltool {
namespace {

using Plan = std::optional<RepairPlan>;

Plan plan_if(bool applies, RepairKind kind, Index last = {}) {
  return applies ? Plan({.kind = kind, .last = last}) : std::nullopt;
}

Plan trim_if(bool applies, const Ledger& l) {
  Plan plan = plan_if(applies && l.can_trim(), RepairKind::kTrim, l.e.entries.last());
  if (plan) plan->trim_offset = l.e.faults.front().begin;
  return plan;
}

Plan adopt_received_database(const Ledger& l) {
  if (!l.is_complete() || l.received.index == Index(0) || l.e.has_db()) return std::nullopt;
  return RepairPlan{.kind = RepairKind::kAdopt, .base = l.received, .last = l.e.entries.last()};
}

/// Describes the files to WalRepair. Unlike a member, walctl keeps no payloads in memory.
recovery::WalRepair::Remains remains_of(const Ledger& from) {
  const Evidence& e = from.e;
  const Judgement& found = from.found;
  recovery::WalRepair::Remains out;
  if (from.has_state) out.db = *e.db;
  out.db.meta.consistent_index = from.applied.value();
  out.db.meta.term = from.term_of_applied().value_or(raft::Term()).value();
  wal::Salvage& log = out.log;
  log.identity = e.identity;
  log.state = wal::merge_states(e.state, {raft::Term(), raft::kNoNode, found.committed});
  log.snapshots = e.marks;
  // A WAL that began with the bootstrap entries of a restore would hide that the keys are older.
  Index replaced = std::max(from.snapshot_index, std::min(founded_through(e), from.applied));
  if (from.snap) {
    replaced = from.snapshot_index;
    out.snapshot.metadata.index = from.snap->mark.index;
    out.snapshot.metadata.term = from.snap->mark.term;
    log.snapshots.push_back(from.snap->mark);  // The new WAL records the snapshot in any case.
  }
  // A snapshot from the leader has replaced the entries before it, and older terms after it.
  const SnapshotMark overruling = overruling_mark(e, found.committed);
  replaced = std::max(replaced, overruling.index);
  for (const auto& [range, term, kind] : e.entries.runs()) {
    if (kind != EntryKind::kGood) continue;
    log.state = wal::merge_states(log.state, {term, raft::kNoNode, Index()});
    if (range.last <= replaced || term < overruling.term) continue;
    const Index first = std::max(range.first, replaced + 1);
    // Entries after `needed` were never acknowledged, so their loss is no obstacle.
    if (first <= found.needed) log.last = {std::min(range.last, found.needed), term};
    for (std::uint64_t n = 0; n <= range.last.value() - first.value(); ++n)
      log.entries.push_back({.term = term, .index = first + n});
  }
  return out;
}

/// The member's WalRepair chooses the contents of the new WAL.
Plan rebuild_wal(const Ledger& l) {
  if (!l.is_complete()) return std::nullopt;
  const auto repair = recovery::WalRepair::plan_offline(remains_of(l));
  if (repair.obstacle() != recovery::WalRepair::Obstacle::kNone ||
      repair.kept_end().index < l.found.needed)
    return std::nullopt;
  RepairPlan plan{.kind = RepairKind::kRebuild,
                  .base = repair.start_snapshot(),
                  .last = repair.kept_end().index,
                  .state = repair.hard_state()};
  const bool has_base = plan.base.index > Index(0);
  plan.new_snapshot = has_base && std::ranges::none_of(l.e.snaps, [&](const SnapFacts& s) {
                        return s.readable && !s.bare && s.mark == plan.base;
                      });
  for (const auto& run : l.e.entries.runs()) {
    if (run.kind == EntryKind::kGood && run.range.last > plan.last)
      plan.given_up.push_back({std::max(run.range.first, plan.last + 1), run.range.last});
  }
  // The new WAL records only its base. etcd keeps the newest `.snap` files, so later ones could
  // make it purge the only file that it can start from.
  for (const SnapFacts& snap : l.e.snaps) {
    if ((has_base && snap.mark.index > plan.base.index) || !l.is_usable(snap))
      plan.aside.push_back(snap.name);
  }
  if (l.e.has_db() && !l.has_state) plan.aside.emplace_back("db");
  return plan;
}

/// The member's repair counts if it reaches every entry that is known to be committed or synced,
/// and if the corruption is of a kind that a member notices.
Plan recover_as_member(const Ledger& l) {
  const Evidence& e = l.e;
  if (!e.member_would(Outcome::kRepairs)) return std::nullopt;
  return plan_if(e.member->last_index >= l.found.needed && l.found.mismatches.empty() &&
                     e.packed_segment.empty() &&
                     (!e.database.goes_unnoticed() || e.examination.previous),
                 RepairKind::kRecover, e.member->last_index);
}

struct VerdictRow {
  Rule rule;
  Verdict verdict;  ///< kSafeTrim becomes kCovered if the database stands in for an entry
  Plan (*plan)(const Ledger&);  ///< returns nullopt if the row does not apply
};

// The first row that applies is chosen.
constexpr auto kVerdictRows = std::to_array<VerdictRow>({
    {Rule::kLostWrites, Verdict::kUnknown,
     [](const Ledger& l) { return plan_if(l.e.holds_lost_writes(), RepairKind::kRefused); }},
    // Without a `snap` directory, only the member's decision shows whether files are missing.
    {Rule::kMemberObjects, Verdict::kSafeTrim,
     [](const Ledger& l) {
       return plan_if(l.is_intact() && !l.e.has_snap_dir && l.e.member_would(Outcome::kRepairs),
                      RepairKind::kRecover, l.e.entries.last());
     }},
    {Rule::kMemberObjects, Verdict::kUnknown,
     [](const Ledger& l) {
       const bool lacks_files = !l.e.has_snap_dir && l.e.member_would(Outcome::kNeedsPeers);
       return plan_if(l.is_intact() && (lacks_files || l.e.member_would(Outcome::kRefuses)),
                      RepairKind::kRefused, l.e.entries.last());
     }},
    {Rule::kFiles, Verdict::kClean,
     [](const Ledger& l) { return plan_if(l.is_intact(), RepairKind::kNone, l.e.entries.last()); }},

    // The repairs are ordered by how much they change.
    {Rule::kFiles, Verdict::kSafeTrim, adopt_received_database},
    {Rule::kFiles, Verdict::kSafeTrim,
     [](const Ledger& l) {
       return trim_if(l.is_complete() && l.found.covered.empty() && l.found.refusal.empty(), l);
     }},
    {Rule::kFiles, Verdict::kSafeTrim, rebuild_wal},
    {Rule::kMemberRepairs, Verdict::kSafeTrim, recover_as_member},

    {Rule::kFiles, Verdict::kUnknown,
     [](const Ledger& l) { return plan_if(l.uncertain, RepairKind::kRefused); }},
    {Rule::kFiles, Verdict::kLost,
     [](const Ledger& l) { return plan_if(!l.found.lost.empty(), RepairKind::kRefused); }},
    // Nothing is lost, but the term of the entry at which a new WAL must start is unknown.
    {Rule::kFiles, Verdict::kSafeTrim,
     [](const Ledger&) { return plan_if(true, RepairKind::kRefused); }},
});

/// Moves the entries that a snapshot has replaced from `lost` to `purged`, and adds the reasons.
Judgement conclude(const Ledger& l, Rule rule, Judgement out) {
  const Index replaced = l.replaced_through();
  for (const auto& [first, last] : std::exchange(out.lost, {})) {
    if (first <= replaced) out.purged.push_back({first, std::min(last, replaced)});
    if (last > replaced) out.lost.push_back({std::max(first, replaced + 1), last});
  }
  explain_judgement(l, rule, out);
  return out;
}

/// Adds what later releases of etcd need besides the repair.
void plan_for_etcd(const Evidence& e, Judgement& out) {
  RepairPlan& plan = out.repair;
  const bool rebuilt = plan.kind == RepairKind::kRebuild;
  out.before_3_7 =
      before_3_7(e, rebuilt ? plan.base.index : start_of(e, Bootstrap::kRecords).snapshot.index);
  plan.members = member_drift(e);
  if (!plan.members.empty() && plan.kind == RepairKind::kNone) plan.kind = RepairKind::kMembers;
}

Judgement judge_member(const Ledger& l) {
  Plan plan;
  const auto row = std::ranges::find_if(kVerdictRows, [&](const VerdictRow& candidate) {
    plan = candidate.plan(l);
    return plan.has_value();
  });
  Judgement out = l.found;
  out.repair = std::move(plan).value();
  const bool refused = out.repair.kind == RepairKind::kRefused;
  if (row->rule == Rule::kMemberRepairs) {
    std::ranges::copy(std::exchange(out.lost, {}), std::back_inserter(out.covered));
    std::ranges::sort(out.covered, {}, &IndexRange::first);
  } else if (!refused || row->rule == Rule::kMemberObjects) {
    plan_for_etcd(l.e, out);
  }
  const bool covers = row->verdict == Verdict::kSafeTrim && !out.covered.empty();
  out.verdict = covers ? Verdict::kCovered : row->verdict;
  TRUSS_CHECK(refused || (out.verdict < Verdict::kLost && out.lost.empty()),
              "a repair would give up an entry");
  TRUSS_CHECK(refused || out.mismatches.empty(), "a repair would combine two histories");
  TRUSS_CHECK(out.verdict != Verdict::kClean ||
                  (l.e.faults.empty() && !l.e.member_would(Outcome::kRefuses)),
              "a directory is called CLEAN although it is corrupt or the member refuses it");
  return conclude(l, row->rule, std::move(out));
}

/// Whether the WAL continues to its end from its start, or from a snapshot that it records.
bool replica_opens_after_trim(const Evidence& e, Index needed) {
  Index base;
  for (const SnapshotMark& mark : e.replica->intact_snaps) {
    if (mark.index <= e.last_state.commit && std::ranges::count(e.marks, mark) > 0)
      base = std::max(base, mark.index);
  }
  return e.segments.front().name.first_index <= base && e.entries.good_through(base) >= needed;
}

/// A replica's snapshot takes the place of a member's database. Its only repair is a trim.
Judgement judge_replica(const Ledger& l) {
  const Evidence& e = l.e;
  Judgement out = l.found;
  out.refusal = e.replica->refusal;
  const bool opens = out.refusal.empty();
  if (const Index snapshot = e.replica->snapshot(); !opens && snapshot < out.needed)
    out.lost = e.entries.not_good({snapshot + 1, out.needed});
  out.repair = trim_if(!l.uncertain && (opens || replica_opens_after_trim(e, out.needed)), l)
                   .value_or(RepairPlan{.kind = opens ? RepairKind::kNone : RepairKind::kRefused,
                                        .last = e.entries.last()});
  out.verdict = e.faults.empty() ? Verdict::kClean : Verdict::kSafeTrim;
  if (out.repair.kind == RepairKind::kRefused)
    out.verdict =
        !out.lost.empty() && e.packed_segment.empty() ? Verdict::kLost : Verdict::kUnknown;
  return conclude(l, Rule::kReplica, std::move(out));
}

/// Judges the previous database transaction, if the member can open it. `newest`, the judgement
/// without a rollback, is preferred if it needs one repair where a rollback needs two.
std::optional<Judgement> judge_rollback(const Evidence& e, const Judgement& newest) {
  if (!e.examination.previous || e.holds_lost_writes() || (e.member && !e.member->opens) ||
      e.member_ends_at(Case::kNoCopy))
    return std::nullopt;
  Evidence before = e.rolled_back();
  before.member.reset();
  before.lost_commit.clear();

  Judgement out = judge_member(Ledger(before));
  out.repair.then_repairs_wal = out.verdict != Verdict::kClean;
  const bool only_way =
      newest.repair.kind == RepairKind::kRefused && e.member_would(Outcome::kStarts);
  if (out.repair.then_repairs_wal &&
      (!only_way || out.repair.kind == RepairKind::kRefused || out.repair.last < newest.needed))
    return std::nullopt;
  out.repair.kind = RepairKind::kGoBack;
  out.verdict = std::max(out.verdict, Verdict::kSafeTrim);
  out.refusal = newest.refusal;
  out.why.insert(out.why.begin(),
                 {"the last database transaction is corrupt: " + e.database.error,
                  "the previous transaction is intact and includes entries up to " +
                      std::to_string(before.applied().value()) +
                      ", and the WAL has the rest; a Truss member rolls back automatically at "
                      "startup, but etcd needs walctl repair"});
  return out;
}

EndLoss end_loss_of(const Evidence& e, const Judgement& judgement) {
  const RepairKind kind = judgement.repair.kind;
  // The other kinds keep the signs of the loss, or run the member's code, which records it.
  const bool hides = kind == RepairKind::kTrim || kind == RepairKind::kRebuild ||
                     kind == RepairKind::kGoBack || kind == RepairKind::kAdopt;
  if (!hides || !e.member || e.lost_data) return EndLoss::kNone;
  // A member that stops at another fault, such as a corrupt database, makes no decision on the end.
  const bool fetches = e.member_passes(Case::kLostEntries);
  if (!fetches && !e.ends_before_database(Case::kUnrepairableWal) &&
      !has_corrupt_end(e, judgement.repair.last))
    return EndLoss::kNone;
  const bool has_peers = fetches || known_members(e, judgement.former_members).other_voters() > 0;
  const bool truss_wrote_last = e.db ? !e.db->foreign : e.synced.has_value();
  return truss_wrote_last && has_peers ? EndLoss::kRecorded : EndLoss::kUnrecorded;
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
  const Ledger ledger(evidence);
  if (evidence.replica) return judge_replica(ledger);
  const Judgement newest = judge_member(ledger);
  Judgement out = judge_rollback(evidence, newest).value_or(newest);
  out.repair.end_loss = end_loss_of(evidence, out);
  return out;
}

}  // namespace truss::waltool
