#include "number.h"
#include "truss/waltool/member_drift.h"
#include "truss/waltool/member_start.h"

// Predicts whether each etcd release starts on a data directory. "Drift" is a wrong member list in
// the database.
namespace truss::waltool {
namespace {

std::string outcome(const Evidence& e, const std::string& release, const MemberDrift& drift) {
  if (!e.faults.empty()) return "may not start: the WAL is corrupt";
  if (e.db_is(DatabaseCondition::kWrongValues))
    return "may start, but the database has wrong values";
  if (e.db_is(DatabaseCondition::kMissingRevisions))
    return "may start, but the database lacks revisions";
  const std::string refusal = release_refusal(e, release);
  if (!refusal.empty()) return "doesn't start: " + refusal;
  if (!e.full_volumes.empty()) return "may not start: too little free space";
  if (const raft::Index v2 = unreadable_v2_request(e, release); v2 > raft::Index()) {
    return "doesn't start yet: entry " + number(v2) + " is a v2 API request" +
           (drift.empty() ? ""
                          : "; once it starts, it reads the wrong member list from the database");
  }
  if (!mismatches_of(e).empty()) return "may start, but the files don't belong together";
  if (drift.empty()) return "starts";
  return release < "3.6"
             ? "starts with the correct member list, which it reads from the .snap file and the WAL"
             : "reads the wrong member list from the database, which " + drift_text(e, drift);
}

}  // namespace

std::vector<ReleaseStart> starts_by_release(const Evidence& evidence) {
  std::vector<ReleaseStart> out;
  if (!evidence.has_snap_dir) return out;
  const MemberDrift drift = member_drift(evidence);
  // The tests compare the predictions with these patch releases.
  for (const char* patch : {"3.4.23", "3.5.37", "3.6.18", "3.7.5"}) {
    const std::string release(patch, 3);
    out.push_back({release, patch, outcome(evidence, release, drift)});
  }
  // etcd 3.7.4 was the first to skip the v2 requests that 3.4 and 3.5 write for themselves.
  const raft::Index snapshot = start_of(evidence, Bootstrap::kRecords).snapshot.index;
  const bool early_3_7_exits =
      evidence.last_v2_request > snapshot && evidence.last_v2_of_key <= snapshot;
  const std::string cause = "entry " + number(evidence.last_v2_request) + " is a v2 API request";
  if (early_3_7_exits) out.back().does += "; 3.7.0 to 3.7.3 exit, because " + cause;
  // The only prerelease of 3.8 is older than 3.7.4.
  std::string does = outcome(evidence, "3.8", drift);
  if (early_3_7_exits && does == "starts") does = "doesn't start yet: " + cause;
  out.push_back({"3.8", "3.8.0-alpha.0", std::move(does)});
  return out;
}

}  // namespace truss::waltool
