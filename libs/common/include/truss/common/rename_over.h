#pragma once

#include <string>

#include "truss/common/file_system.h"

/// The one way in which the member and the tools give a file a name that may be in use.
///
/// Most file systems do that atomically. An SMB server cannot replace a file that any process has
/// open, so PosixFileSystem::rename() replaces no file there. The old file is then first renamed to
/// `NAME.truss-replaced.N`, and a crash can leave NAME missing until recover_replacements() runs.
/// Thread: any, but one at a time for each name.
namespace truss {

/// Renames the file `from` to `to`, and replaces a file of that name even if it is open.
/// Errors: kAborted if `to` may no longer name the old file, in which case the caller must stop
/// using that file; otherwise I/O, with both names unchanged.
/// Durability: none before a sync of the directory. After a crash and recover_replacements(),
/// either the rename has happened or both names are unchanged.
Result<> rename_over(FileSystem& fs, const std::string& from, const std::string& to);

enum class ReplacedFiles : bool { kKeep, kRemove };

/// Gives each name in `dir` that an interrupted rename_over() has left missing its file back.
/// `replaced` says what happens to old files whose successors are in place. A directory that is
/// missing or may not be listed is left alone. Errors: I/O. Durability: the restored names.
Result<> recover_replacements(FileSystem& fs, const std::string& dir, ReplacedFiles replaced);

}  // namespace truss
