#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "truss/bolttool/salvage.h"
#include "truss/schema/history.h"
#include "truss/waltool/refill.h"

/// The part of a salvage that knows etcd: snapshot hashes, revisions, keys and the member's WAL.
namespace truss::bolttool {

/// The keys that may be lost, outdated or resurrected in a salvaged database.
struct AffectedKeys {
  std::set<std::string> named{};
  std::string unknown{};  ///< if any other key may be affected too, the reason
};

enum class SnapshotHash { kNone, kValid, kWrong };

struct Salvaged {
  SalvageReport report;
  waltool::Refill refilled;
  bool has_log = false;           ///< the member's WAL was found and could be processed
  bool has_older_loss = false;    ///< only the versions of the keys show that something is wrong
  bool has_lost_entries = false;  ///< the named directory's WAL may lack acknowledged writes
  std::string newer_entries;      ///< why the database may lack writes of a WAL that was not found
  std::optional<schema::MissingHistory> missing;  ///< set for every etcd database
  SnapshotHash hash = SnapshotHash::kNone;
  std::vector<std::string> damage;  ///< one line for each finding that belongs to no page
  std::string made;                 ///< path of the result; empty after a dry run

  /// Whether nothing is known to be wrong with the original files.
  bool intact() const {
    return report.whole() && damage.empty() && refilled.why_not.empty() &&
           (!missing || missing->revisions.empty());
  }
  /// Returns true if the last revision of the original database cannot be determined.
  bool end_unknown() const {
    return !refilled.why_not.empty() || is_replay_in_doubt() || (report.end_unknown && !has_log);
  }
  /// Whether entries were applied to data that may lack records on which their results depend.
  bool is_replay_in_doubt() const {
    return refilled.unverified_after && (!report.whole() || !refilled.why_not.empty());
  }
  std::int64_t last_known() const {
    return is_replay_in_doubt() ? *refilled.unverified_after : missing->last;
  }
  AffectedKeys affected_keys() const;
  /// Whether the result may lack records, or have wrong ones, as of the last entry that it has
  /// applied. A result that only lacks later entries is a complete, older state, unless the named
  /// data directory has lost those entries.
  bool may_lack_records() const;
};

struct SalvageFiles {
  std::string source;
  std::string wal_dir;        ///< empty unless the WAL is outside the data directory
  std::string result;         ///< the file that salvage() has written; no process has it open
  bool in_place = false;      ///< `result` will replace `source`
  bool is_directory = false;  ///< the user has named the data directory of `source`
};

/// Completes `salvaged`, whose `report` is set. Checks the hash of a snapshot. For an etcd
/// database, it also removes undecodable records, replays the WAL of the member that owns the
/// source, and marks the revisions that stay missing as compacted. *Errors:* I/O. *Durability:* the
/// contents of the result are on disk.
Result<> salvage_history(FileSystem& fs, const SalvageFiles& files, Salvaged& salvaged);

}  // namespace truss::bolttool
