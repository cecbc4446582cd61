#pragma once

#include <cstdint>
#include <string>

#include "truss/waltool/remember.h"

namespace truss::waltool {

/// Copies the member's database to `path`, applies the WAL entries up to `plan.last` to the copy,
/// and raises its revision by `plan.bump_revision`. Returns the new revision.
/// *Errors:* kCorruption if the WAL no longer matches `evidence`; those of apply::apply_offline()
/// and apply::bump_database(). *Durability:* the copy's contents are on disk, but not its name.
Result<std::int64_t> write_bumped_db(FileSystem& fs, Process& process, const DataDir& dir,
                                     const Evidence& evidence, const RememberPlan& plan,
                                     const std::string& path);

}  // namespace truss::waltool
