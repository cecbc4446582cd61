#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "truss/schema/history.h"
#include "truss/waltool/data_dir.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// Returns every key that may be lost, outdated or resurrected because `dir.db` has missing or
/// wrong records in the revisions `lost`. That includes the keys of the entries that the database
/// has yet to apply, whose compares may see those records. Returns nullopt if the WAL does not show
/// what those revisions changed. *Errors:* kCorruption; I/O.
Result<std::optional<std::set<std::string>>> keys_affected_by(
    FileSystem& fs, const DataDir& dir, const Evidence& evidence,
    const std::vector<schema::RevisionRange>& lost);

}  // namespace truss::waltool
