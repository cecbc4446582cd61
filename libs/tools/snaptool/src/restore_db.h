#pragma once

#include "truss/bolt/walk.h"
#include "truss/snap/image.h"
#include "truss/snaptool/restore.h"

namespace truss::snaptool {

/// Revisions after the edit.
struct EditedDb {
  std::int64_t revision = 0;
  std::int64_t compact_revision = -1;
};

struct SourceImage {
  /// The pages of its tree, if they were walked; of no use where the image has a freelist.
  bolt::PageSet reached{0};
  snap::ImageHash hash{};  ///< its SHA-256, if RestoreOptions::ids_from_content is set
};

/// Copies the image of a snapshot to `target` (0600), past the page cache where that can be. Checks
/// the SHA-256 of what it writes, and beside it the pages of the snapshot.
/// *Errors:* kCorruption. *Durability:* the bytes are on disk, the name is not.
Result<SourceImage> copy_image(FileSystem& fs, const RestoreOptions& options,
                               const std::string& target, const Progress& progress);

/// Returns the SHA-256 of the file without its trailer. *Errors:* I/O.
Result<snap::ImageHash> hash_image(FileSystem& fs, const DbFile& file,
                                   const Progress& progress = {});

/// Makes the checks of copy_image() without a copy, and returns the SHA-256 of the image.
Result<snap::ImageHash> check_image(FileSystem& fs, const RestoreOptions& options, DbFile& file,
                                    const Progress& progress);

/// Returns the revisions that the database in `tx` has after edit_db().
/// *Errors:* kCorruption; kFailedPrecondition if it is no etcd db; kInvalidArgument for the bump.
Result<EditedDb> restored_revisions(bolt::Tx& tx, const RestoreOptions& options);

/// With RestoreOptions::ids_from_content, replaces the IDs in `plan` by those for the image.
Result<> tie_to_content(RestorePlan& plan, RestoreOptions options, const snap::ImageHash& hash);

/// Gives the db at `path` the membership of the plan, and bumps its revision if asked for.
/// \param reached  what copy_image() gave
/// *Errors:* kCorruption; kFailedPrecondition if it is no etcd db.
Result<EditedDb> edit_db(FileSystem& fs, Process& process, const RestoreOptions& options,
                         const RestorePlan& plan, const std::string& path,
                         const bolt::PageSet& reached);

}  // namespace truss::snaptool
