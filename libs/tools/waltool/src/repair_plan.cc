#include "repair_plan.h"

#include <algorithm>

#include "truss/recovery/wal_repair.h"
#include "truss/waltool/start.h"

// plan_repair() chooses the first repair that applies:
// 1. kAdopt: the database is missing, but a database received from the leader can replace it.
// 2. kTrim: the only fault is at the end of the last segment, which is cut off.
// 3. kRebuild: a new WAL replaces the old one. The member's WalRepair chooses its contents.
// A `.snap` file is `bare` if it has no v2 data. A fault is `resumed` if intact records follow it.
// The sync record says how far the WAL was synced.
namespace truss::waltool {
namespace {

using raft::Index;
using raft::SnapshotMark;

/// Describes the files to WalRepair. Unlike a member, walctl keeps no payloads in memory.
recovery::WalRepair::Remains remains_of(const Evidence& e, const StartingPoint& from,
                                        const Judgement& found) {
  recovery::WalRepair::Remains out;
  if (from.has_state) out.db = *e.db;
  out.db.meta.consistent_index = from.applied.value();
  out.db.meta.term = term_of_applied(e, from).value_or(raft::Term()).value();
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

RepairPlan plan_rebuild(const Evidence& e, const StartingPoint& from, const Judgement& found) {
  const auto repair = recovery::WalRepair::plan_offline(remains_of(e, from, found));
  RepairPlan plan;
  plan.kind = RepairKind::kRefused;
  if (repair.obstacle() != recovery::WalRepair::Obstacle::kNone ||
      repair.kept_end().index < found.needed)
    return plan;
  plan.kind = RepairKind::kRebuild;
  plan.base = repair.start_snapshot();
  plan.last = repair.kept_end().index;
  plan.state = repair.hard_state();
  plan.new_snapshot =
      plan.base.index > Index(0) && std::ranges::none_of(e.snaps, [&](const SnapFacts& s) {
        return s.readable && !s.bare && s.mark == plan.base;
      });
  for (const auto& run : e.entries.runs()) {
    if (run.kind == EntryKind::kGood && run.range.last > plan.last)
      plan.given_up.push_back({std::max(run.range.first, plan.last + 1), run.range.last});
  }
  return plan;
}

}  // namespace

bool contradicts_entry(const Evidence& e, SnapshotMark snapshot) {
  const auto* run = e.entries.find(snapshot.index);
  return run != nullptr && run->kind == EntryKind::kGood && run->term != snapshot.term;
}

SnapshotMark overruling_mark(const Evidence& e, Index committed) {
  SnapshotMark out;
  for (const SnapshotMark& snapshot : e.marks) {
    if (snapshot.index > out.index && snapshot.index <= committed && contradicts_entry(e, snapshot))
      out = snapshot;
  }
  return out;
}

bool is_sole_voter(const KnownMembers& known) {
  return known.has_list && !known.removed && !known.self.is_learner && known.other_voters() == 0;
}

bool can_trim(const Evidence& e) {
  return e.faults.size() == 1 && !e.ends_before_sync && !e.faults.front().resumed &&
         e.faults.front().segment + 1 == e.segments.size();
}

StartingPoint::StartingPoint(const Evidence& e) : has_state(e.db && !e.db_lost()) {
  const Bootstrap bootstrap = bootstrap_of(e);
  if (const Start start = start_of(e, bootstrap); start.received_db) received = start.snapshot;
  applied = std::max(Index(has_state ? e.db->meta.consistent_index : 0), received.index);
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

std::optional<raft::Term> term_of_applied(const Evidence& e, const StartingPoint& from) {
  const Index index = from.applied;
  for (const SnapshotMark& snapshot : e.marks)
    if (snapshot.index == index) return snapshot.term;
  const auto* run = e.entries.find(index);
  if (run && (run->kind == EntryKind::kGood || run->kind == EntryKind::kUnverified))
    return run->term;
  if (e.db && e.db->meta.term != 0) return raft::Term(e.db->meta.term);
  // Terms never decrease, so an entry between two entries of one term has that term too.
  const EntryRuns::Run* before = nullptr;
  const EntryRuns::Run* after = nullptr;
  for (const auto& other : e.entries.runs()) {
    if (other.kind != EntryKind::kGood) continue;
    if (other.range.last < index) before = &other;
    if (other.range.first > index && !after) after = &other;
  }
  if (before && after && before->term == after->term) return before->term;
  // The lost end of the WAL may have begun a new term. A wrong guess would keep every leader from
  // appending to this log.
  const bool bounded = index <= std::max(e.state.commit, e.synced_through);
  if (!bounded && e.member_would(Outcome::kNeedsPeers)) return std::nullopt;
  if (before && !after && before->term == e.state.term) return before->term;
  return std::nullopt;
}

RepairPlan plan_repair(const Evidence& e, const StartingPoint& from, const Judgement& found) {
  RepairPlan plan;
  if (from.received.index > Index(0) && !e.has_db()) {
    plan.kind = RepairKind::kAdopt;
    plan.base = from.received;
    plan.last = e.entries.last();
  } else if (found.covered.empty() && found.refusal.empty() && can_trim(e)) {
    plan.kind = RepairKind::kTrim;
    plan.trim_offset = e.faults.front().begin;
    plan.last = e.entries.last();
  } else {
    plan = plan_rebuild(e, from, found);
  }
  return plan;
}

}  // namespace truss::waltool
