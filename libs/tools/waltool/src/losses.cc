#include "truss/waltool/losses.h"

#include <algorithm>

#include "number.h"
#include "request.h"
#include "truss/apply/v2_keys.h"
#include "truss/snap/snapshotter.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/start.h"

namespace truss::waltool {
namespace {

Unexpected refuse_v2_keys(const std::string& finding) {
  return fail(Code::kFailedPrecondition,
              finding +
                  ", and this command would delete all v2 keys; migrate them with etcd 3.5 first, "
                  "or give them up with --v2-deprecation=write-only-drop-data");
}

/// Returns the index of the snapshot from which a member starts, unless that snapshot has v2 keys.
Result<raft::Index> snapshot_without_v2_keys(FileSystem& fs, const DataDir& dir,
                                             const Evidence& evidence) {
  const raft::Index start = start_of(evidence, bootstrap_of(evidence)).snapshot.index;
  for (const SnapFacts& file : evidence.snaps) {
    if (file.mark.index < start) break;
    // read_snaps() rates a file with v2 keys as unreadable.
    if (file.readable) continue;
    const auto snapshot = snap::read_snap_file(fs, dir.snap, file.mark);
    if (snapshot && !apply::reject_v2_keys(*snapshot, ""))
      return refuse_v2_keys(join_path(dir.snap, file.name) + ": this snapshot has v2 keys");
  }
  return start;
}

}  // namespace

Result<> check_no_v2_keys(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                          raft::Index base) {
  TRUSS_ASSIGN(const raft::Index snapshot, snapshot_without_v2_keys(fs, dir, evidence));
  if (evidence.last_v2_of_key <= snapshot) return {};
  Result<> status;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index <= snapshot || entry.type != raft::EntryType::kNormal) return true;
    if (entry.index > base) return false;
    const LoggedRequest request = decode_request(entry.data);
    const auto* legacy = std::get_if<apply::LegacyRequest>(&request);
    if (legacy != nullptr && apply::writes_v2_key(*legacy))
      status = refuse_v2_keys(dir.wal + ": entry " + number(entry.index) + " writes the v2 key " +
                              truss::quoted(legacy->path));
    return status.has_value();
  }));
  return status;
}

Result<std::string> describe_discarded(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                       const Judgement& judgement, raft::Index kept) {
  const raft::Index known = std::max(judgement.needed, evidence.entries.last());
  if (known <= kept) {
    return "--discard-lost discards any entries after " + number(kept) +
           ", which may have been acknowledged; no file shows how many there were";
  }
  const std::uint64_t total = known.value() - kept.value();
  std::uint64_t unreadable = total;
  std::uint64_t writes = 0;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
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

}  // namespace truss::waltool
