#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/schema/revision.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/refill.h"

/// Matches a salvaged database with its WAL, for refill(). The WAL stores no revision numbers. A
/// put that appears in both the WAL and the database links an entry to its revision. If database
/// records are missing, replay starts at the last such link before the gap. The records that the
/// database had after the gap then verify the result.
namespace truss::waltool {

/// A summary of one range of consecutive, readable WAL entries.
struct ReadableRange {
  raft::Index first{};
  raft::Index last{};
  bool founded = false;    ///< the cluster began with a snapshot, whose keys are not in the WAL
  bool auth_used = false;  ///< an entry switches authentication on or off, or logs a user in
  std::vector<raft::Index> auth_changes{};  ///< the entries that may change users or roles
  /// Maps the checksum of each put to its entry's index, or to 0 if two puts are identical.
  std::unordered_map<std::uint64_t, raft::Index> puts{};
  std::vector<raft::Index> plain_puts{};  ///< each of these entries created a revision

  void add(const LogEntry& entry);
  /// Returns true if an entry in (from, to] is a plain put.
  bool puts_within(raft::Index from, raft::Index to) const;
  /// Whether the range can be applied to an empty database.
  bool starts_history() const { return first == raft::Index(1) && !founded; }
};

/// Links an entry to the revision that it created.
struct RevisionLink {
  raft::Index index{};
  std::int64_t revision = 0;
};

/// A summary of the database, with the points at which it matches one readable range of the WAL.
struct DbScan {
  std::uint64_t consistent_index = 0;  ///< 0 if it is lost, or if a replay must replace it
  std::int64_t newest = 0;
  std::int64_t compacted = 0;
  bool auth = false;
  std::optional<std::int64_t> first_missing;  ///< the first incomplete, uncompacted revision
  std::vector<RevisionLink> links;            ///< newest first
};

using RecordVisit = std::function<Result<>(const schema::DecodedRevision&, const bolt::KeyValue&)>;

/// Calls `visit` for each record whose revision is `from` or later.
Result<> each_record(bolt::Tx& tx, std::int64_t from, const RecordVisit& visit);

/// Returns the newest readable ranges of the entries up to `limit`, in log order. There is at least
/// one. An entry that a corrupt record may have replaced does not count as readable.
Result<std::vector<ReadableRange>> find_readable_ranges(FileSystem& fs, const DataDir& dir,
                                                        const Evidence& evidence,
                                                        raft::Index limit);

Result<DbScan> scan_db(FileSystem& fs, const std::string& path, const ReadableRange& log,
                       const SalvageLosses& losses);

/// Chooses where replay starts: the database is complete up to and including the returned link.
std::optional<RevisionLink> choose_replay_start(const ReadableRange& log, const DbScan& db);

/// Explains why choose_replay_start() has returned nullopt.
std::string why_no_replay_start(const ReadableRange& log, const DbScan& db);

/// Returns the last entry that the database has applied, or the maximum if it has lost its index.
/// The consistent index can come from an outdated page. If a replay will verify the records, the
/// newest linked entry is therefore used when it is later.
raft::Index last_applied(const DbScan& db);

/// Whether the users and roles in the database permit and reject the requests after `replay_start`
/// as the original ones did. `trusts_users` means that their buckets are intact and belong to this
/// WAL.
bool knows_permissions(const ReadableRange& log, const DbScan& db, const RevisionLink& replay_start,
                       bool trusts_users);

}  // namespace truss::waltool
