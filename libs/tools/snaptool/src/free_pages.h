#pragma once

#include <string>

#include "truss/snap/image.h"
#include "truss/snaptool/db_file.h"

namespace truss::snaptool {

/// Copies all keys and values of the snapshot `from` to a new snapshot `to` that has no free pages.
/// *Errors:* kCorruption; I/O.
/// *Durability:* the file's contents are synced on return, but its directory entry is not.
Result<snap::ImageInfo> copy_without_free_pages(FileSystem& fs, const std::string& from,
                                                const std::string& to);

}  // namespace truss::snaptool
