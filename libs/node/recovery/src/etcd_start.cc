#include "truss/recovery/etcd_start.h"

#include <algorithm>

#include "truss/snap/snap_file.h"

/// start_of() follows etcd's startup: it chooses a snapshot, checks that the database covers it,
/// and checks that the WAL continues after it. A "refusal" is the reason why etcd would exit, and
/// an empty string means that it would start. Releases are compared as strings, such as `3.6`. Up
/// to 3.6, etcd starts from a `.snap` file (Bootstrap::kSnapFiles), and from 3.7 on from a SNAPSHOT
/// record in the WAL (kRecords, `marks`). A "bare" `.snap` file has no v2 data, and a "received"
/// database is a `.snap.db` file from a leader.
namespace truss::recovery {
namespace {

using raft::Index;
using raft::SnapshotMark;

/// Returns true if the WAL has a SNAPSHOT record for `mark` and the last hard state commits it.
bool is_committed_snapshot(const StoredFiles& stored, const SnapshotMark& mark) {
  return mark.index <= stored.last_state.commit &&
         std::ranges::find(stored.marks, mark) != stored.marks.end();
}

SnapshotMark choose(const StoredFiles& stored, Bootstrap bootstrap) {
  if (bootstrap == Bootstrap::kRecords) {
    for (auto it = stored.marks.rbegin(); it != stored.marks.rend(); ++it)
      if (is_committed_snapshot(stored, *it)) return *it;
    return {};
  }
  for (const SnapFacts& snap : stored.snaps)
    if (snap.readable && is_committed_snapshot(stored, snap.mark)) return snap.mark;
  return {};
}

std::string db_state(const StoredFiles& stored) {
  if (!stored.has_db()) return "there is no database";
  if (stored.db_is(DatabaseCondition::kEmpty)) return "the database is empty";
  return "the database has applied only up to entry " +
         std::to_string(stored.db ? stored.db->meta.consistent_index : 0);
}

std::string db_rejection(const StoredFiles& stored, const Start& start) {
  if (stored.db_is(DatabaseCondition::kOtherFile))
    return "the database file " + stored.database.file_kind;
  if (stored.db_lost()) return "the database is corrupt: " + stored.database.error;
  const Index applied(stored.db ? stored.db->meta.consistent_index : 0);
  if (start.snapshot.index <= applied) return {};
  if (!start.received_db)
    return "failed to find database snapshot file: " + snap::snap_file_name(start.snapshot) +
           " is a snapshot at entry " + std::to_string(start.snapshot.index.value()) + ", but " +
           db_state(stored);
  // Caution: if the member has no database of its own, etcd switches to the received database and
  // then deletes it.
  return stored.has_db() ? "" : "database file of the backend is missing";
}

std::string log_rejection(const StoredFiles& stored, Index from) {
  const Index first = stored.segments.front().name.first_index;
  if (first > from)
    return "wal: file not found: the WAL starts at entry " + std::to_string(first.value()) +
           (from == Index(0) ? ", and no readable .snap file covers the earlier entries"
                             : ", but the snapshot ends at entry " + std::to_string(from.value()));
  const Index last = stored.entries.last();
  if (last <= from) return {};
  const auto gaps = stored.entries.not_good({from + 1, last});
  if (gaps.empty()) return {};
  return "wal: slice bounds out of range: the WAL jumps from entry " +
         std::to_string(gaps.front().first.value() - 1) + " to entry " +
         std::to_string(gaps.front().last.value() + 1);
}

std::string version_rejection(const StoredFiles& stored, const std::string& release) {
  if (!stored.db) return {};
  const auto newer = [&](const std::string& version) { return version.substr(0, 3) > release; };
  // etcd 3.4 reads the cluster version from the .snap file, and a restore writes no version there.
  // founded_through() is the last entry that the restore wrote.
  const bool unseen =
      release == "3.4" && stored.db->meta.consistent_index <= founded_through(stored).value();
  if (newer(stored.db->membership.cluster_version) && !unseen)
    return "the cluster version is " + stored.db->membership.cluster_version;
  const std::string storage = stored.db->meta.storage_version.value_or("");
  if (newer(storage) && release >= "3.6") return "the storage version is " + storage;
  return {};
}

Start start_of_release(const StoredFiles& stored, const std::string& release) {
  return start_of(stored, release >= "3.7" ? Bootstrap::kRecords : Bootstrap::kSnapFiles);
}

}  // namespace

Start start_of(const StoredFiles& stored, Bootstrap bootstrap) {
  Start out;
  out.snapshot = choose(stored, bootstrap);
  const Index applied(stored.db ? stored.db->meta.consistent_index : 0);
  out.received_db =
      out.snapshot.index > applied &&
      std::ranges::find(stored.received_dbs, out.snapshot.index) != stored.received_dbs.end();
  out.refusal = db_rejection(stored, out);
  if (out.refusal.empty()) out.refusal = log_rejection(stored, out.snapshot.index);
  const auto file = std::ranges::find(stored.snaps, out.snapshot, &SnapFacts::mark);
  if (out.refusal.empty() && bootstrap == Bootstrap::kSnapFiles && file != stored.snaps.end() &&
      file->bare) {
    out.refusal = "failed to recover v2 store from snapshot: " + file->name + " has no v2 data";
  }
  return out;
}

/// Returns kRecords if the files can be meant only for etcd 3.7 or later.
Bootstrap bootstrap_of(const StoredFiles& stored) {
  if (!stored.has_snap_dir || stored.segments.empty()) return Bootstrap::kSnapFiles;
  if (stored.db && stored.db->meta.storage_version >= "3.7") return Bootstrap::kRecords;
  // A new member's database has no version until the received one replaces it. A received snapshot
  // without v2 data comes from a leader of release 3.8.
  const Start start = start_of(stored, Bootstrap::kRecords);
  const auto file = std::ranges::find(stored.snaps, start.snapshot, &SnapFacts::mark);
  const bool from_3_8 = start.received_db && (file == stored.snaps.end() || file->bare);
  return from_3_8 ? Bootstrap::kRecords : Bootstrap::kSnapFiles;
}

std::string refusal_of(const StoredFiles& evidence) {
  if (!evidence.has_snap_dir) return {};
  std::string out = start_of(evidence, bootstrap_of(evidence)).refusal;
  return out.empty() ? start_of(evidence, Bootstrap::kRecords).refusal : out;
}

/// Returns advice if a v2 request after `snapshot` would make etcd 3.7 exit. Since 3.7.4, only a
/// request for a client's key does. etcd 3.6 exits on any v2 request from a client.
std::string before_3_7(const StoredFiles& stored, Index snapshot) {
  if (!stored.has_snap_dir || stored.last_v2_request <= snapshot) return {};
  const bool every_patch = stored.last_v2_of_key > snapshot;
  const bool nor_3_6 = stored.last_v2_of_client > snapshot;
  return std::string(every_patch ? "etcd 3.7" : "etcd 3.7.0 to 3.7.3") +
         " cannot start on this directory yet: entry " +
         std::to_string((every_patch ? stored.last_v2_of_key : stored.last_v2_request).value()) +
         " is a v2 API request, and no snapshot covers it. " +
         (nor_3_6 ? "etcd 3.6 cannot start either. " : "") +
         (every_patch ? "First run " : "Use 3.7.4 or later, or first run ") +
         (nor_3_6 ? "3.5 and then 3.6 once each" : "etcd 3.6 once") + " with --snapshot-count=1";
}

std::string release_refusal(const StoredFiles& files, const std::string& release) {
  const Start start = start_of_release(files, release);
  return start.refusal.empty() ? version_rejection(files, release) : start.refusal;
}

Index unreadable_v2_request(const StoredFiles& files, const std::string& release) {
  const Index v2 = release >= "3.7" ? files.last_v2_of_key : files.last_v2_of_client;
  return release >= "3.6" && v2 > start_of_release(files, release).snapshot.index ? v2 : Index();
}

}  // namespace truss::recovery
