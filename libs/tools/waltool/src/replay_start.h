#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "history/matching.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/refill.h"

/// Replays the WAL into a salvaged database for refill(), and chooses where to start. If database
/// records are missing, replay starts at the last link (history/matching.h) before the gap. The
/// records that the database had after the gap then verify the result.
namespace truss::waltool {

/// A summary of one range of consecutive, readable WAL entries.
struct ReadableRange {
  raft::Index first{};
  raft::Index last{};
  bool founded = false;    ///< the cluster began with a snapshot, whose keys are not in the WAL
  bool auth_used = false;  ///< an entry switches authentication on or off, or logs a user in
  std::vector<raft::Index> auth_changes{};  ///< the entries that may change users or roles
  std::vector<raft::Index> plain_puts{};    ///< their revisions may be missing from the database

  void add(const LogEntry& entry);
  /// Returns true if an entry in (from, to] is a plain put.
  bool puts_within(raft::Index from, raft::Index to) const;
  /// Whether the range can be applied to an empty database.
  bool starts_history() const { return first == raft::Index(1) && !founded; }
};

/// A summary of the database, with the points at which it matches one readable range of the WAL.
struct DbScan {
  std::uint64_t consistent_index = 0;  ///< 0 if it is lost, or if a replay must replace it
  std::int64_t newest = 0;
  std::int64_t compacted = 0;
  bool auth = false;
  std::optional<std::int64_t> first_missing;  ///< the first incomplete, uncompacted revision
  std::vector<history::Link> links;           ///< newest first; empty if nothing can be missing
};

/// Returns the newest readable ranges of the entries up to `limit`, in log order. There is at least
/// one. An entry that a corrupt record may have replaced does not count as readable.
Result<std::vector<ReadableRange>> find_readable_ranges(FileSystem& fs, const DataDir& dir,
                                                        const Evidence& evidence,
                                                        raft::Index limit);

Result<DbScan> scan_db(FileSystem& fs, const DataDir& dir, const ReadableRange& log,
                       const SalvageLosses& losses);

/// Chooses where replay starts: the database is complete up to and including the returned link.
std::optional<history::Link> choose_replay_start(const ReadableRange& log, const DbScan& db);

/// Explains why choose_replay_start() has returned nullopt.
std::string why_no_replay_start(const ReadableRange& log, const DbScan& db);

/// Returns the last entry that the database has applied, or the maximum if it has lost its index.
/// The consistent index can come from an outdated page. If a replay will verify the records, the
/// newest linked entry is therefore used when it is later.
raft::Index last_applied(const DbScan& db);

/// Whether the users and roles in the database permit and reject the requests after `replay_start`
/// as the original ones did. `trusts_users` means that their buckets are intact and belong to this
/// WAL.
bool knows_permissions(const ReadableRange& log, const DbScan& db,
                       const history::Link& replay_start, bool trusts_users);

/// Replays each range of readable entries into the salvaged database `dir.db`, as refill()
/// describes.
/// \param foreign  the WAL seems to have another history
/// \param corrupt  revisions with records that are known to be wrong
Result<Refill> replay_readable_ranges(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                      RefillTarget target, bool foreign,
                                      const std::set<std::int64_t>& corrupt, SalvageLosses& losses);

}  // namespace truss::waltool
