#include "truss/waltool/start.h"

#include <algorithm>

#include "number.h"
#include "truss/snap/snap_file.h"
#include "truss/waltool/belonging.h"
#include "truss/waltool/member_drift.h"

namespace truss::waltool {
namespace {

using raft::Index;
using raft::SnapshotMark;

/// A SNAPSHOT record counts once the last hard state commits its entry.
bool vouched_for(const Evidence& e, const SnapshotMark& mark) {
  return mark.index <= e.last_state.commit && std::ranges::find(e.marks, mark) != e.marks.end();
}

SnapshotMark choose(const Evidence& e, Bootstrap bootstrap) {
  if (bootstrap == Bootstrap::kRecords) {
    for (auto it = e.marks.rbegin(); it != e.marks.rend(); ++it)
      if (vouched_for(e, *it)) return *it;
    return {};
  }
  for (const SnapFacts& snap : e.snaps)
    if (snap.readable && vouched_for(e, snap.mark)) return snap.mark;
  return {};
}

std::string db_state(const Evidence& e) {
  if (!e.has_db) return "there is no db";
  if (e.db_empty) return "the db is empty";
  return "the db has applied " + std::to_string(e.db ? e.db->consistent_index : 0);
}

std::string db_refusal(const Evidence& e, const Start& start) {
  if (e.db_other) return "the db " + e.db_other->what;
  if (e.db_lost()) return "the db is damaged: " + e.db_error;
  const Index applied(e.db ? e.db->consistent_index : 0);
  if (start.snapshot.index <= applied) return {};
  if (!start.received_db)
    return "failed to find database snapshot file: " + snap::snap_file_name(start.snapshot) +
           " is of entry " + number(start.snapshot.index) + ", and " + db_state(e);
  // Caution: it goes over to the received db, then removes it.
  return e.has_db ? "" : "database file of the backend is missing";
}

std::string log_refusal(const Evidence& e, Index from) {
  const Index first = e.segments.front().name.first_index;
  if (first > from)
    return "wal: file not found: the log begins with entry " + number(first) +
           (from == Index(0) ? ", and no readable .snap says what was before"
                             : ", behind snapshot " + number(from));
  const Index last = e.entries.last();
  if (last <= from) return {};
  const auto gaps = e.entries.not_good({from + 1, last});
  if (gaps.empty()) return {};
  return "wal: slice bounds out of range: behind entry " + number(gaps.front().first - 1) +
         " the log goes on with entry " + number(gaps.front().last + 1);
}

std::string version_refusal(const Evidence& e, const std::string& release) {
  if (!e.db) return {};
  const auto newer = [&](const std::string& version) { return version.substr(0, 3) > release; };
  // 3.4 takes the cluster's version from the .snap, where a restore writes none.
  const bool unseen = release == "3.4" && e.db->consistent_index <= founded_through(e).value();
  if (newer(e.db->cluster_version) && !unseen)
    return "the cluster's version is " + e.db->cluster_version;
  if (newer(e.db->storage_version) && release >= "3.6")
    return "the storage version is " + e.db->storage_version;
  return {};
}

std::string outcome(const Evidence& e, const std::string& release, const MemberDrift& drift) {
  const Start start = start_of(e, release >= "3.7" ? Bootstrap::kRecords : Bootstrap::kSnapFiles);
  if (!e.faults.empty()) return "may not start: the log is damaged";
  const std::string refusal = start.refusal.empty() ? version_refusal(e, release) : start.refusal;
  if (!refusal.empty()) return "doesn't start: " + refusal;
  const Index v2 = release >= "3.7" ? e.last_v2_request : e.last_v2_of_client;
  if (release >= "3.6" && v2 > start.snapshot.index) {
    return "doesn't start yet: entry " + number(v2) + " is a request of the v2 API" +
           (drift.empty() ? "" : "; later it takes the wrong members from the db");
  }
  if (!mismatches_of(e).empty()) return "may start, on files that don't belong together";
  if (drift.empty()) return "starts";
  return release < "3.6" ? "starts, with the right members: it takes them from .snap and log"
                         : "takes the wrong members from the db, which " + drift_text(e, drift);
}

}  // namespace

Start start_of(const Evidence& e, Bootstrap bootstrap) {
  Start out;
  out.snapshot = choose(e, bootstrap);
  const Index applied(e.db ? e.db->consistent_index : 0);
  out.received_db = out.snapshot.index > applied &&
                    std::ranges::find(e.received_dbs, out.snapshot.index) != e.received_dbs.end();
  out.refusal = db_refusal(e, out);
  if (out.refusal.empty()) out.refusal = log_refusal(e, out.snapshot.index);
  return out;
}

std::string refusal_of(const Evidence& evidence) {
  if (!evidence.has_snap_dir) return {};
  std::string out = start_of(evidence, Bootstrap::kSnapFiles).refusal;
  return out.empty() ? start_of(evidence, Bootstrap::kRecords).refusal : out;
}

std::string before_3_7(const Evidence& e, Index snapshot) {
  if (!e.has_snap_dir || e.last_v2_request <= snapshot) return {};
  const bool nor_3_6 = e.last_v2_of_client > snapshot;
  return "etcd 3.7 doesn't start on it yet: entry " + number(e.last_v2_request) +
         " is a request in the form of the v2 API, which it can't read, and no snapshot covers "
         "it. " +
         (nor_3_6 ? "Nor does 3.6: start 3.5 and then 3.6" : "Start etcd 3.6") +
         " on it once with --snapshot-count=1, then 3.7";
}

std::vector<ReleaseStart> starts_by_release(const Evidence& evidence) {
  std::vector<ReleaseStart> out;
  if (!evidence.has_snap_dir) return out;
  const MemberDrift drift = member_drift(evidence);
  for (const char* release : {"3.4", "3.5", "3.6", "3.7"})
    out.push_back({release, outcome(evidence, release, drift)});
  return out;
}

}  // namespace truss::waltool
