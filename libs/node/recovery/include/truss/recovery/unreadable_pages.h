#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "truss/common/process.h"
#include "truss/recovery/corrupt_pages.h"

/// A read error can belong to a place in the file and not to its data, for example if the storage
/// maps the new file to the same blocks. A repair therefore leaves no records in such places.
namespace truss::recovery {

/// Returns the pages of `damage` that the disk fails to read from `file`, which was opened for
/// direct I/O. A null `file` has none.
std::set<std::uint64_t> unreadable_pages(File* file, const DatabaseCorruption& damage);

/// Commits to the database at `path` so that `pages` become free. Does nothing if there are none.
/// Errors: those of bolt. Durability: as for a commit.
Result<> vacate_pages(FileSystem& files, Process& process, const std::string& path,
                      const std::set<std::uint64_t>& pages);

}  // namespace truss::recovery
