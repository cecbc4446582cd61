#include "truss/tool/member_files.h"

#include "truss/common/rename_over.h"
#include "truss/datadir/database_owner.h"
#include "truss/datadir/sealed_wal.h"
#include "truss/tool/next.h"

namespace truss::tool {

Result<> check_access(FileSystem& fs, const std::string& path) {
  const std::string member = datadir::find(fs, path).member;
  const auto info = fs.stat(datadir::DataDir::in_member(member.empty() ? path : member).db);
  if (info || info.error().code != Code::kPermissionDenied) return {};
  return fail(Code::kPermissionDenied,
              path + ": permission denied: run this command as the owner of the directory",
              info.error().sys_errno);
}

std::vector<std::string> undo_reset_command(const datadir::DataDir& dir) {
  std::vector<std::string> out = {"walctl", "reset-members", "--undo", dir.remember_undo(),
                                  dir.member};
  if (dir.has_separate_wal()) out.insert(out.end(), {"--wal-dir", dir.wal});
  return out;
}

Result<> check_no_interrupted_reset(FileSystem& fs, const datadir::DataDir& dir) {
  if (!datadir::is_sealed(fs, dir.wal)) return {};
  Error error = datadir::interrupted_reset(dir);
  add_suggestion(error, suggest(undo_reset_command(dir)));
  return Unexpected(std::move(error));
}

Result<std::string> db_of(FileSystem& fs, const std::string& path) {
  if (!exists(fs, path))
    TRUSS_TRY(recover_replacements(fs, parent_path(path), ReplacedFiles::kKeep));
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  const datadir::DataDir found =
      info.directory ? datadir::find(fs, path) : datadir::owner_of_database(fs, path);
  if (!found.snap.empty() && exists(fs, found.remember_undo())) {
    TRUSS_TRY(check_no_interrupted_reset(fs, found));
    // A WAL in another directory cannot be seen, but the new database is still waiting.
    if (found.db.empty() && exists(fs, new_db_path(found)))
      return Unexpected(datadir::interrupted_reset(found));
  }
  if (!info.directory) return path;
  if (!found.db.empty()) return found.db;
  TRUSS_TRY(check_access(fs, path));
  if (!found.wal.empty() || !found.snap.empty())
    return fail(Code::kNotFound,
                path +
                    ": the member's database is missing; if `walctl fsck` finds no loss, start the "
                    "member once to rebuild it",
                suggest({"walctl", "fsck", path}));
  return fail(Code::kNotFound, path +
                                   ": not a data directory: it contains neither "
                                   "member/snap/db nor snap/db");
}

}  // namespace truss::tool
