#pragma once

#include <functional>
#include <optional>

#include "read/lease_table.h"
#include "truss/archive/restore.h"

namespace truss::archive {

/// A restore combines a base backup with the segments of later changes. The first pass over the
/// segments builds this plan, so that the second pass can write the database sequentially.
struct RestorePlan {
  const Archive& archive;
  const Span& span;
  Store& segments;
  RestoredState moment{};
  /// For each key that changed, its last change at or below the compaction revision.
  absl::flat_hash_map<std::string, schema::Revision> last_change{};
  LeaseTable leases{};
  std::uint64_t lease_notes = 0;  ///< Counts lease records, to distinguish states of one revision.
  /// The newest hash that the restored state can be compared with.
  std::optional<ClusterHash> hash{};
  std::uint64_t changed_bytes = 0;
  std::int64_t key_growth = 0;  ///< Keys that the segments create, minus keys that they delete.
  /// Why the base backup may not have the authentication settings of the state, or "" if it has.
  std::string outdated_auth{};
};

/// A value for `compact_at` that drops all history.
inline constexpr std::int64_t kCompactAll = INT64_MAX;

/// Calls `use` with the plan for `point`. If the base backup turns out to be corrupt, calls `use`
/// again with the previous base backup. \param compact_at  history up to this revision is not
/// needed
Result<> with_restore_plan(const Archive& archive, const Point& point, std::int64_t compact_at,
                           const std::function<Result<>(RestorePlan&)>& use);
/// Calls `use` with the plan that reaches `point` from the base backup of `span`.
Result<> with_restore_plan(const Archive& archive, const Span& span, const Point& point,
                           std::int64_t compact_at,
                           const std::function<Result<>(RestorePlan&)>& use);

/// Reports the location's warnings, and findings in the archive that do not affect the state.
void warn_of_catalog(const Archive& archive, const Location& location, const Point& point);

struct DbShape {
  /// The member compacts up to this revision when it starts. If it is above the restored revision,
  /// the member also continues from it.
  std::int64_t compact_at = 0;
  /// Disables authentication, keeps leases from expiring, and checks each changed key's versions.
  bool for_drill = false;
  /// The keys whose records are written. The other records are only read and verified.
  snaptool::KeySet keys{};
};
/// Writes a bolt file without free pages. Alarms are dropped, because they refer to the old
/// members. Sets the plan's key count, and its members if no segment listed them. *Durability:* the
/// file's content is on disk, but its directory entry is not.
Result<> write_db(RestorePlan& plan, const DbShape& shape, const std::string& path,
                  const snaptool::Progress& progress);
/// Reads the base backup and sets the plan's key count, without writing a database.
Result<> count_keys(RestorePlan& plan);

/// Returns the revision at which a restored cluster continues by default: a multiple of one billion
/// that is at least one billion above every revision in the archive.
std::int64_t revision_beyond(const Catalog& catalog);

/// Creates one member's data directory.
Result<snaptool::Restored> restore_member(RestorePlan& plan, const DbShape& shape, Process& process,
                                          Logger& log, snaptool::RestoreOptions member,
                                          const snaptool::Progress& progress);

}  // namespace truss::archive
