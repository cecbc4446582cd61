#include "repair_plan.h"

#include <algorithm>

#include "truss/waltool/start.h"

// plan_repair() chooses the first repair that applies:
// 1. kAdopt: the database is missing, but a database received from the leader can replace it.
// 2. kTrim: the only fault is at the end of the last segment, which is cut off.
// 3. kRebuild: a new WAL is written from a snapshot (the "base") and the intact entries after it.
// A "mark" is a snapshot's index and term. A `.snap` file is `bare` if it has no v2 data. A fault
// is `resumed` if intact records follow it. The sync record says how far the WAL was synced.
namespace truss::waltool {
namespace {

using raft::Index;
using raft::SnapshotMark;

/// Whether the only fault is at the end of the last segment. Trimming is not enough if the WAL ends
/// before its last sync, because only a new WAL can keep the term and the vote of the sync record.
bool can_trim(const Evidence& e) {
  return e.faults.size() == 1 && !e.ends_before_sync && !e.faults.front().resumed &&
         e.faults.front().segment + 1 == e.segments.size();
}

/// Returns the newest snapshot after which the WAL has every entry up to `needed`.
std::optional<SnapshotMark> rebuild_base(const Evidence& e, const StartingPoint& from,
                                         Index needed) {
  const auto complete_after = [&](Index index) {
    return index >= needed || e.entries.not_good({index + 1, needed}).empty();
  };
  if (from.snap && complete_after(from.snapshot_index)) return from.snap->mark;
  // Start at entry 1, unless that would hide that the cluster was restored from a snapshot.
  if (from.snapshot_index == Index(0) && !from.snap &&
      (!from.has_state || founded_through(e) == Index(0)) && complete_after(Index(0)))
    return SnapshotMark{};
  if (!e.has_snap_dir) {
    for (auto it = e.marks.rbegin(); it != e.marks.rend(); ++it)
      if (complete_after(it->index)) return *it;
    return std::nullopt;
  }
  const auto term = complete_after(from.applied) ? term_of_applied(e, from) : std::nullopt;
  return term ? std::optional(SnapshotMark{from.applied, *term}) : std::nullopt;
}

RepairPlan plan_rebuild(const Evidence& e, SnapshotMark base) {
  const auto is_base = [&](const SnapFacts& s) { return s.readable && !s.bare && s.mark == base; };
  RepairPlan plan;
  plan.kind = RepairKind::kRebuild;
  plan.base = base;
  plan.new_snapshot = base.index > Index(0) && std::ranges::none_of(e.snaps, is_base);
  plan.last = e.entries.good_through(base.index);
  for (const auto& run : e.entries.runs()) {
    if (run.kind == EntryKind::kGood && run.range.last > plan.last)
      plan.given_up.push_back({std::max(run.range.first, plan.last + 1), run.range.last});
  }
  return plan;
}

}  // namespace

StartingPoint::StartingPoint(const Evidence& e) : has_state(e.db && !e.db_lost()) {
  const Bootstrap bootstrap = bootstrap_of(e);
  if (const Start start = start_of(e, bootstrap); start.received_db) received = start.snapshot;
  applied = std::max(Index(has_state ? e.db->meta.consistent_index : 0), received.index);
  const auto file = std::ranges::find_if(e.snaps, [this](const SnapFacts& s) {
    return s.readable && !s.bare && s.mark.index <= applied;
  });
  if (file != e.snaps.end()) snapshot_index = file->mark.index;
  for (const SnapshotMark& mark : e.marks) {
    if (bootstrap == Bootstrap::kRecords && mark.index <= applied)
      snapshot_index = std::max(snapshot_index, mark.index);
  }
  if (file != e.snaps.end() && file->mark.index == snapshot_index) snap = &*file;
}

std::optional<raft::Term> term_of_applied(const Evidence& e, const StartingPoint& from) {
  const Index index = from.applied;
  const auto* run = e.entries.find(index);
  if (run && (run->kind == EntryKind::kGood || run->kind == EntryKind::kUnverified))
    return run->term;
  for (const SnapshotMark& mark : e.marks)
    if (mark.index == index) return mark.term;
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
  if (from.received.index > Index(0) && !e.has_db) {
    plan.kind = RepairKind::kAdopt;
    plan.base = from.received;
    plan.last = e.entries.last();
  } else if (found.covered.empty() && found.refusal.empty() && can_trim(e)) {
    plan.kind = RepairKind::kTrim;
    plan.trim_offset = e.faults.front().begin;
    plan.last = e.entries.last();
  } else if (const auto base = rebuild_base(e, from, found.needed); base && e.identity) {
    plan = plan_rebuild(e, *base);
  } else {
    plan.kind = RepairKind::kRefused;
  }
  return plan;
}

}  // namespace truss::waltool
