#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "truss/raft/types.h"
#include "truss/schema/history.h"
#include "truss/waltool/data_dir.h"

namespace truss::waltool {

/// What a salvage knows about its own losses.
struct SalvageLosses {
  bool any = false;           ///< the original file was corrupt
  bool beyond_keys = false;   ///< the corruption is not confined to the bucket `key`
  bool guessed_root = false;  ///< the consistent index may be older than the keys
  std::vector<schema::RevisionRange> revisions{};  ///< these lack records; in ascending order
};

/// The result of replaying a member's WAL into a salvaged database.
struct Refill {
  raft::Index first{};  ///< the first entry that was replayed; 0 if none was
  raft::Index last{};
  std::string why_not{};  ///< if the WAL cannot restore the missing data, one line that says why
  /// The newest salvaged revision, if the entries were applied on top of it without verification.
  std::optional<std::int64_t> unverified_after{};
  std::string mismatch{};  ///< why the WAL seems to have another history, if it was tried anyway
  /// The number of keys that were restored to compacted revisions, although a later entry may
  /// have deleted them.
  std::uint64_t keys_in_doubt = 0;
  bool rebuilt = false;                   ///< all keys come from a WAL that holds the whole history
  bool all_values_checked = false;        ///< every salvaged value was compared with the WAL
  std::vector<std::string> damage{};      ///< one line for each finding that only the WAL reveals
  std::set<std::string> affected_keys{};  ///< these may be lost, outdated or resurrected
  std::string unknown_keys{};             ///< if the WAL leaves other keys in doubt too, the reason
};

enum class RefillTarget {
  kSameMember,  ///< gets only the entries that it had applied, and applies the others itself
  kNewCluster,  ///< gets all entries, because any of them may be an acknowledged write
};

/// Replays a member's WAL into a database that was salvaged from the same member. A WAL that
/// holds the whole history replaces the buckets of a corrupt database. Otherwise, replay starts
/// after the last entry whose changes are complete in the database. If records are missing, the
/// database is first rolled back to before the gap. Replay must then reproduce every record that
/// the database had after the gap; otherwise the gap stays, and a new cluster gets only the
/// entries after the database's consistent index. A separate WAL of another history is not
/// replayed. Values that differ from their puts in the WAL are corrected or reported.
/// \param db  a database file that no other process uses; the WAL is only read
/// \param losses  on return, it no longer lists the revisions that were restored completely
/// *Errors:* kCorruption if the database is corrupt; I/O.
/// *Durability:* the file's contents are synced on return, but its directory entry is not.
Result<Refill> refill(FileSystem& fs, const DataDir& dir, const std::string& db,
                      RefillTarget target, SalvageLosses& losses);

/// Returns the number of revisions in `ranges`, which must not overlap.
std::uint64_t count_revisions(const std::vector<schema::RevisionRange>& ranges);

/// Lists the first ten ranges, as in `5, 8 to 12`, or returns `none`.
std::string revision_ranges_text(const std::vector<schema::RevisionRange>& ranges);

}  // namespace truss::waltool
