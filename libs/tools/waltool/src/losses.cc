#include "truss/waltool/losses.h"

#include <algorithm>
#include <utility>

#include "number.h"
#include "truss/apply/v2_keys.h"
#include "truss/snap/snapshotter.h"
#include "truss/waltool/known_members.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/operation.h"

namespace truss::waltool {
namespace {

Unexpected refuse_v2_keys(const std::string& finding) {
  return fail(Code::kFailedPrecondition,
              finding +
                  ", and this command would delete all v2 keys; migrate them with etcd 3.5 first, "
                  "or give them up with --v2-deprecation=write-only-drop-data");
}

/// Counts the entries and writes that are lost if the WAL ends at the entry `kept`.
Result<std::string> describe_discarded(FileSystem& fs, const Evidence& evidence,
                                       const Judgement& judgement, raft::Index kept) {
  const raft::Index known = std::max(judgement.needed, evidence.entries.last());
  if (known <= kept) {
    return "--discard-lost discards any entries after " + number(kept) +
           ", which may have been acknowledged; no file shows how many there were";
  }
  const std::uint64_t total = known.value() - kept.value();
  std::uint64_t unreadable = total;
  std::uint64_t writes = 0;
  TRUSS_TRY(each_entry(fs, evidence.paths, [&](const LogEntry& entry) {
    if (entry.index <= kept || entry.index > known || unreadable == 0) return true;
    --unreadable;
    const auto changes = [](const Touch& touch) { return touch.kind != OperationKind::kRange; };
    if (std::ranges::any_of(decode_operation(entry.type, entry.data).touches, changes)) ++writes;
    return true;
  }));
  std::string out = "--discard-lost discards entries " + number(kept + 1) + " to " + number(known) +
                    ", which may have been acknowledged (entries: " + std::to_string(total) +
                    ", readable writes to keys: " + std::to_string(writes) +
                    ", unreadable: " + std::to_string(unreadable) + ")";
  if (writes > 0)
    out += "; `walctl log --from-index " + number(kept + 1) + "` lists the writes in the old WAL";
  return out;
}

/// A sole voter takes the end of its WAL for a torn write although a hard state or a `.snap` file
/// names a later commit. Lost writes can look the same, so judge() refuses that repair. This
/// function judges only the records that such a member keeps.
std::optional<Judgement> judge_as_torn(const Evidence& e) {
  const bool starts = e.member_starts();
  if ((!starts && !e.is_cut_without_database()) || e.faults.empty() || e.ends_before_sync ||
      (e.hole && e.hole->synced) || known_members(e).other_voters() > 0)
    return std::nullopt;
  Evidence rest = e;
  if (e.faults.front().reads_as_end) {
    rest.entries = e.readable.entries;
    rest.conf_changes = e.readable.conf_changes;
    rest.last_state = e.readable.last_state;
    rest.state.commit = e.readable.state.commit;
    rest.faults.resize(1);
    rest.faults.front().resumed = false;
  }
  if (!starts) rest.member.reset();
  const raft::Index end = std::max(rest.entries.last(), rest.state.commit);
  const auto is_later = [end](const SnapFacts& snap) { return snap.mark.index > end; };
  std::erase_if(rest.snaps, is_later);
  Judgement out = judge(rest);
  if (out.repair.kind == RepairKind::kRefused || out.repair.last < e.member->last_index)
    return std::nullopt;
  for (const SnapFacts& snap : e.snaps) {
    if (out.repair.kind == RepairKind::kRebuild && is_later(snap))
      out.repair.aside.push_back(snap.name);
  }
  return out;
}

}  // namespace

Result<> check_no_v2_keys(FileSystem& fs, const Evidence& evidence, raft::Index base) {
  const DataDir& dir = evidence.paths;
  const raft::Index start = start_of(evidence, bootstrap_of(evidence)).snapshot.index;
  for (const SnapFacts& file : evidence.snaps) {
    // read_snaps() rates a file with v2 keys as unreadable.
    if (file.mark.index < start || file.readable) continue;
    const auto snapshot = snap::read_snap_file(fs, dir.snap, file.mark);
    if (snapshot && !apply::reject_v2_keys(*snapshot, ""))
      return refuse_v2_keys(join_path(dir.snap, file.name) + ": this snapshot has v2 keys");
  }
  if (evidence.last_v2_of_key <= start) return {};
  std::string key;
  const auto writes_key = [&](const LogEntry& entry) {
    const LoggedRequest request = entry.index <= base ? entry.request() : LoggedRequest();
    const auto* legacy = std::get_if<apply::LegacyRequest>(&request);
    if (legacy != nullptr) key = legacy->path;
    return legacy != nullptr && apply::writes_v2_key(*legacy);
  };
  TRUSS_ASSIGN(const raft::Index found, find_entry(fs, dir, start, writes_key));
  if (found == raft::Index()) return {};
  return refuse_v2_keys(dir.wal + ": entry " + number(found) + " writes the v2 key " +
                        truss::quoted(key));
}

Result<std::string> plan_discard(FileSystem& fs, const Evidence& evidence, bool drop_v2_keys,
                                 Judgement& judgement) {
  if (judgement.repair.end_loss == EndLoss::kUnrecorded) {
    judgement.repair.end_loss = EndLoss::kNone;
    return describe_discarded(fs, evidence, judgement, judgement.repair.last);
  }
  if (judgement.repair.kind != RepairKind::kRefused || !judgement.mismatches.empty())
    return std::string();
  const bool may_force = evidence.member_ends_at(Case::kNoCopy) &&
                         known_members(evidence, judgement.former_members).other_voters() == 0;
  // A forced start would leave the records that follow a cut in the WAL.
  if (auto torn = judge_as_torn(evidence);
      torn && (!may_force || evidence.faults.front().resumed)) {
    torn->verdict = judgement.verdict;
    const Judgement refused = std::exchange(judgement, *std::move(torn));
    return describe_discarded(fs, evidence, refused, judgement.repair.last);
  }
  const auto forced =
      may_force ? forecast_member(fs, evidence, {true, drop_v2_keys}) : std::nullopt;
  if (!forced) return std::string();
  if (forced->outcome == Outcome::kRefuses) return fail(Code::kFailedPrecondition, forced->detail);
  judgement.repair.kind = RepairKind::kRecover;
  // The refusal names no entry if a salvage keeps more, and the forced start names none if it only
  // cuts off a torn end.
  return describe_discarded(fs, evidence, judgement,
                            std::max(evidence.member->last_index, forced->last_index));
}

Result<std::string> check_corrupt_end(const Evidence& evidence, raft::Index kept, bool accepted) {
  if (!evidence.is_known_incomplete() && !has_corrupt_end(evidence, kept)) return std::string();
  const std::string entries = "any entries after " + number(kept);
  if (accepted) return "--discard-lost discards " + entries + ", which may have been acknowledged";
  const char* cause =
      evidence.lost_data
          ? ": member/lost-data records that this member has lost data, so "
          : ": the end of the WAL is corrupt or missing in a way that no crash explains, so ";
  return fail(
      Code::kFailedPrecondition,
      evidence.dir + cause + entries +
          " are lost, and they may have been acknowledged; accept that loss with --discard-lost");
}

}  // namespace truss::waltool
