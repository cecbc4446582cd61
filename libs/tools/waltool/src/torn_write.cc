#include "truss/waltool/torn_write.h"

#include <algorithm>

#include "number.h"
#include "truss/wal/unfinished_write.h"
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
bool reaches_beyond(const Evidence& e, const Fault& fault, raft::Index kept) {
  const raft::Index last = e.entries.last();
  if (!fault.resumed || last > kept) return true;
  // If no entry follows the fault, only a single record has a known index.
  const bool ends_entries =
      last == e.readable.entries.last() ||
      std::ranges::any_of(fault.suspects, [&](const Suspect& s) { return s.index == last + 1; });
  return ends_entries && (fault.kind != FaultKind::kBitFlip || kept == last);
}

bool lacks_end(const Evidence& e, raft::Index known) {
  return e.member_ends_at(Case::kNoCopy) || has_corrupt_end(e, known);
}

}  // namespace

bool has_corrupt_end(const Evidence& evidence, raft::Index known) {
  const raft::Index kept = std::max(known, evidence.entries.good_through(known));
  return std::ranges::any_of(evidence.faults, [&](const Fault& fault) {
    return is_unexplained(evidence, fault) && reaches_beyond(evidence, fault, kept);
  });
}

bool is_alone_with_corrupt_end(const Evidence& evidence, const Judgement& judgement) {
  return evidence.member_would(Outcome::kRefuses) && lacks_end(evidence, judgement.needed) &&
         known_members(evidence, judgement.former_members).other_voters() == 0;
}

Result<std::string> check_corrupt_end(const Evidence& evidence, raft::Index kept, bool accepted) {
  if (!lacks_end(evidence, kept)) return std::string();
  const std::string entries = "any entries after " + number(kept);
  if (accepted) return "--discard-lost discards " + entries + ", which may have been acknowledged";
  return fail(
      Code::kFailedPrecondition,
      evidence.dir +
          ": the end of the WAL is corrupt or missing in a way that no crash explains, so " +
          entries +
          " are lost, and they may have been acknowledged; accept that loss with "
          "--discard-lost");
}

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
