#include "truss/tool/member_files.h"

namespace truss::tool {
namespace {

bool is_directory(FileSystem& fs, const std::string& path) {
  const auto info = fs.stat(path);
  return info && info->directory;
}

std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

/// Returns the directory that contains `snap` and `wal`, or an empty string if `path` is not part
/// of a member's data directory.
std::string member_directory(FileSystem& fs, std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  if (is_directory(fs, join_path(path, "member"))) return join_path(path, "member");
  if (is_directory(fs, join_path(path, "snap")) || is_directory(fs, join_path(path, "wal")))
    return path;
  const std::string inner = is_directory(fs, path) ? path : parent_path(path);
  if (inner == ".") return is_directory(fs, "../snap") && is_directory(fs, "../wal") ? ".." : "";
  const std::string name = base_name(inner);
  return name == "snap" || name == "wal" ? parent_path(inner) : "";
}

}  // namespace

MemberFiles member_files(FileSystem& fs, const std::string& path) {
  const std::string member = member_directory(fs, path);
  MemberFiles out;
  if (member.empty()) return out;
  if (is_directory(fs, join_path(member, "wal"))) out.wal = join_path(member, "wal");
  if (is_directory(fs, join_path(member, "snap"))) out.snap = join_path(member, "snap");
  const std::string db = join_path(out.snap, "db");
  if (!out.snap.empty() && exists(fs, db) && !is_directory(fs, db)) out.db = db;
  return out;
}

Result<> check_access(FileSystem& fs, const std::string& path) {
  const std::string member = member_directory(fs, path);
  const auto info = fs.stat(join_path(member.empty() ? path : member, "snap/db"));
  if (info || info.error().code != Code::kPermissionDenied) return {};
  return fail(Code::kPermissionDenied,
              path + ": permission denied: run this command as the owner of the directory",
              info.error().sys_errno);
}

Result<std::string> db_of(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  if (!info.directory) return path;
  std::string db = member_files(fs, path).db;
  if (!db.empty()) return db;
  TRUSS_TRY(check_access(fs, path));
  return fail(Code::kNotFound, path +
                                   ": not a data directory: it contains neither "
                                   "member/snap/db nor snap/db");
}

}  // namespace truss::tool
