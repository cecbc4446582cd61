#pragma once

#include <memory>
#include <string>

#include "truss/bolt/meta.h"
#include "truss/bolt/walk.h"

/// The newest usable root of a bolt file.
///
/// After a power failure on a disk that does not honor fsync, the newest root may refer to pages
/// that were never written. The older root is intact, because a commit never overwrites its pages.
/// A caller that keeps a write-ahead log can roll back to the older root without losing data.
namespace truss::bolt {

struct SoundRoot {
  Meta meta;
  int slot = 0;                          ///< the meta page (0 or 1) that holds this root
  bool older = false;                    ///< this is the older root; the newest is corrupt
  std::string damage;                    ///< what is wrong with the newest root, or empty
  std::shared_ptr<const PageSet> pages;  ///< all pages of the tree, for OpenHints::reachable
};

/// Returns the newest usable root of the file at `path`. Walks the whole tree of the newest root.
/// If the file has checksums, also verifies its branch pages and the pages that the last commit
/// wrote; the other leaves are verified when they are read. If either check fails, returns the
/// older root. If the older root is corrupt too, returns the newest root only if it has no
/// checksums and its tree can be walked. Holds a shared lock on the file during the call.
/// \param threads   number of threads that walk a large file
/// \param populate  see Options::map_populate
/// Errors: kCorruption with the first problem in the newest root, if neither root is usable;
/// kUnavailable if the file is locked; I/O.
Result<SoundRoot> find_sound_root(FileSystem& fs, const std::string& path, unsigned threads = 1,
                                  bool populate = false);

/// Rolls the file back to the older `root` returned by find_sound_root(). First copies both meta
/// pages, and the pages that only the corrupt root uses, to the sparse file `aside` at their
/// original offsets.
/// Errors: kUnavailable if the file is locked; I/O.
/// Durability: both files are synced on return. A crash before the rollback is written leaves the
/// database unchanged.
Result<> go_back_to(const SoundRoot& root, FileSystem& fs, const std::string& path,
                    const std::string& aside);

}  // namespace truss::bolt
