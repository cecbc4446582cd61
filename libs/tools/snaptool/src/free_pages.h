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

/// Decides from the first bytes of a member's snapshot whether its free pages must be erased.
bool may_hold_deleted_data(ByteView head);

/// Zeroes the free pages of a verified snapshot from etcd, and updates its trailer and `hash`.
/// Returns whether the file has changed. A corrupt database stays as it is.
/// Errors: I/O. Durability: none.
Result<bool> erase_free_pages(File& file, snap::ImageHash& hash);

}  // namespace truss::snaptool
