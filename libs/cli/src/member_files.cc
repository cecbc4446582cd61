#include "truss/tool/member_files.h"

#include "truss/common/rename_over.h"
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

Result<std::string> db_of(FileSystem& fs, const std::string& path) {
  if (!exists(fs, path))
    TRUSS_TRY(recover_replacements(fs, parent_path(path), ReplacedFiles::kKeep));
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  if (!info.directory) return path;
  const datadir::DataDir found = datadir::find(fs, path);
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
