#include "truss/waltool/torn_write.h"

#include <algorithm>

#include "truss/waltool/known_members.h"

namespace truss::waltool {
namespace {

bool is_alone_after_torn_write(const Evidence& e) {
  const bool starts = e.member && e.member->outcome <= Outcome::kRepairs;
  return (starts || is_cut_without_database(e)) && !e.faults.empty() && !e.ends_before_sync &&
         (!e.hole || !e.hole->synced) && known_members(e).other_voters() == 0;
}

/// Removes the records after the first fault, if a member stops reading there.
Evidence without_torn_records(Evidence e) {
  if (!e.faults.front().reads_as_end) return e;
  e.entries = e.readable.entries;
  e.conf_changes = e.readable.conf_changes;
  e.last_state = e.readable.last_state;
  e.state.commit = e.readable.state.commit;
  e.faults.resize(1);
  e.faults.front().resumed = false;
  return e;
}

}  // namespace

bool is_cut_without_database(const Evidence& evidence) {
  return evidence.member_ends_at(Case::kNoCopy) && !evidence.faults.empty() && !evidence.db;
}

std::optional<Judgement> discard_torn_write(const Evidence& evidence, const Judgement& refused) {
  if (refused.repair.kind != RepairKind::kRefused || !refused.mismatches.empty() ||
      !is_alone_after_torn_write(evidence))
    return std::nullopt;
  Evidence rest = without_torn_records(evidence);
  if (is_cut_without_database(evidence)) rest.member.reset();
  const raft::Index end = std::max(rest.entries.last(), rest.state.commit);
  const auto is_later = [end](const SnapFacts& snap) { return snap.mark.index > end; };
  std::erase_if(rest.snaps, is_later);
  Judgement out = judge(rest);
  if (out.repair.kind == RepairKind::kRefused || out.repair.last < evidence.member->last_index)
    return std::nullopt;
  for (const SnapFacts& snap : evidence.snaps) {
    if (out.repair.kind == RepairKind::kRebuild && is_later(snap))
      out.repair.aside.push_back(snap.name);
  }
  out.verdict = refused.verdict;
  return out;
}

}  // namespace truss::waltool
