#include "truss/waltool/replica_dir.h"

#include <algorithm>

#include "number.h"
#include "truss/apply/log_request.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/state_file.h"
#include "truss/wal/maintenance.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {
namespace {

bool is_request_of_etcd(ByteView data) {
  const auto request = apply::decode_log_request(data);
  if (!request || std::holds_alternative<std::monostate>(request->op)) return false;
  // Many protobuf messages also decode as a v2 request.
  const auto* v2 = std::get_if<apply::LegacyRequest>(&request->op);
  if (v2 == nullptr) return request->id != 0;
  return v2->path.starts_with('/') || v2->method == "QGET" || v2->method == "SYNC";
}

/// Decides by the majority in the first segment that has requests, because a few of an
/// application's entries may happen to decode.
bool has_entries_of_application(FileSystem& fs, const std::string& dir) {
  constexpr int kSampledEntries = 64;
  int sampled = 0, of_etcd = 0;
  const auto sample = [&](const ScannedRecord& scanned) {
    if (sampled == kSampledEntries || scanned.trust != Trust::kGood) return;
    const auto entry = entry_in(scanned.record);
    if (!entry || entry->type != raft::EntryType::kNormal || entry->data.empty()) return;
    ++sampled;
    of_etcd += is_request_of_etcd(entry->data) ? 1 : 0;
  };
  for (const auto& name : segments_of(fs, dir).value_or(std::vector<wal::SegmentName>())) {
    if (!scan(fs, dir, {name}, {sample, [](const Fault&) {}, {}}) || sampled > 0) break;
  }
  return 2 * of_etcd < sampled;
}

/// Verifies a `.snap` file, and the state file that the snapshot of a replica::Node needs.
Result<> verify_replica_snapshot(FileSystem& fs, const std::string& dir, raft::SnapshotMark mark) {
  TRUSS_ASSIGN(const raft::Snapshot snapshot, snap::read_snap_file(fs, dir, mark));
  const auto header = snap::decode_state_header(snapshot.data.view());
  if (!header || header->durable) return {};
  Result<> intact = snap::verify_state_file(fs, dir, mark.index);
  if (intact || intact.error().code != Code::kNotFound) return intact;
  TRUSS_TRY(snap::read_snap_file(fs, dir, mark));  // A running node may have purged both files.
  return fail(Code::kCorruption, snap::state_file_path(dir, mark.index) + " is missing");
}

/// Makes the checks of LogDirectory::recover() in libs/replica, with the same readers.
Result<> rehearse_replica_open(FileSystem& fs, const std::string& dir,
                               const std::vector<raft::SnapshotMark>& intact_snaps) {
  TRUSS_ASSIGN(const auto records, wal::valid_snapshots(fs, dir));
  raft::SnapshotMark from;
  for (const wal::SnapshotRecord& record : records) {
    if (std::ranges::count(intact_snaps, record.mark) > 0) from = std::max(from, record.mark);
  }
  const auto log = wal::read_log(fs, dir, from);
  if (!log && log.error().code == Code::kNotFound)
    return fail(Code::kCorruption, "no intact .snap file matches the start of the WAL");
  if (!log) return Unexpected(log.error());
  TRUSS_TRY(wal::decode_identity(log->metadata));
  if (log->hard_state.commit <= from.index + log->entries.size()) return {};
  return fail(Code::kCorruption, "neither the WAL nor a snapshot has the committed entry " +
                                     number(log->hard_state.commit));
}

}  // namespace

bool is_replica_dir(FileSystem& fs, const std::string& dir) {
  const bool has_sync_record = exists(fs, join_path(dir, wal::kSyncRecordName));
  if (!has_sync_record && !wal::has_wal(fs, dir)) return false;
  const auto snaps = read_snaps(fs, dir).value_or(std::vector<SnapFacts>());
  if (snaps.empty()) return has_sync_record && has_entries_of_application(fs, dir);
  return std::ranges::all_of(snaps, [](const SnapFacts& snap) { return snap.members.empty(); });
}

Result<ReplicaStart> forecast_replica(FileSystem& fs, const std::string& dir) {
  NullLogger logger;
  TRUSS_ASSIGN(const auto listed, snap::Snapshotter(fs, logger, dir).list());
  ReplicaStart out;
  for (const raft::SnapshotMark& mark : listed) {
    if (const auto snapshot = verify_replica_snapshot(fs, dir, mark)) {
      out.intact_snaps.push_back(mark);
    } else if (snapshot.error().code == Code::kCorruption) {
      out.corrupt_snaps.push_back(snapshot.error().message);
    } else if (snapshot.error().code != Code::kNotFound) {
      return Unexpected(snapshot.error());
    }
  }
  const Result<> opens = rehearse_replica_open(fs, dir, out.intact_snaps);
  if (!opens && opens.error().sys_errno != 0) return Unexpected(opens.error());
  if (!opens) out.refusal = opens.error().message;
  if (const std::string path = snap::dismissal_path(dir); opens && exists(fs, path))
    out.refusal = "a peer has stopped this node, and its error says when to delete " + path;
  return out;
}

}  // namespace truss::waltool
