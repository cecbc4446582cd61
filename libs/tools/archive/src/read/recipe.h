#pragma once

#include <functional>
#include <optional>

#include "read/lease_book.h"
#include "truss/archive/restore.h"

namespace truss::archive {

/// What the first reading of the segments finds out, so that the second can write the db in one go.
struct Recipe {
  const Archive& archive;
  const Span& span;
  Store& segments;
  Moment moment{};
  /// Of each key that changed, the last change at or below the revision to compact at.
  absl::flat_hash_map<std::string, schema::Revision> last_change{};
  LeaseBook leases{};
  std::uint64_t lease_notes = 0;      ///< tells two states of one revision apart
  std::optional<ClusterHash> hash{};  ///< the newest that the result can be held against
  std::uint64_t changed_bytes = 0;
};

/// As `compact_at`: leave out all history that can be.
inline constexpr std::int64_t kCompactAll = INT64_MAX;

/// Calls `use` with the recipe for `point`; if that meets a damaged base, again with the base
/// before. \param compact_at  history up to this revision isn't needed
Result<> with_recipe(const Archive& archive, const Point& point, std::int64_t compact_at,
                     const std::function<Result<>(Recipe&)>& use);
/// The same with one base.
Result<> with_recipe(const Archive& archive, const Span& span, const Point& point,
                     std::int64_t compact_at, const std::function<Result<>(Recipe&)>& use);

/// Tells of damage beside the way to `point`, and of a newer timeline that has no base.
void warn_of_catalog(const Archive& archive, const Span& span, const Point& point);

struct DbShape {
  /// The member compacts up to here when it starts. Above the moment's revision: it also goes on
  /// there.
  std::int64_t compact_at = 0;
  bool for_drill = false;  ///< asks for no login, and lets no lease run out
};
/// Writes a bolt file without free pages. Alarms are left out: they name members that are no more.
/// Fills in the moment's members from the base if no segment named them.
/// *Durability:* the bytes are on disk, the name is not.
Result<> write_db(Recipe& recipe, const DbShape& shape, const std::string& path,
                  const snaptool::Progress& progress);

/// Where a restored cluster goes on unless told otherwise.
std::int64_t revision_beyond(const Catalog& catalog);

/// One member's directory.
Result<snaptool::Restored> restore_member(Recipe& recipe, const DbShape& shape, Process& process,
                                          Logger& log, snaptool::RestoreOptions member,
                                          const snaptool::Progress& progress);

}  // namespace truss::archive
