#include "truss/tool/member_files.h"

namespace truss::tool {
namespace {

bool is_folder(FileSystem& fs, const std::string& path) {
  const auto info = fs.stat(path);
  return info && info->directory;
}

std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

/// The folder around `snap` and `wal`; empty if `path` is no part of a member.
std::string member_folder(FileSystem& fs, std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  if (is_folder(fs, join_path(path, "member"))) return join_path(path, "member");
  if (is_folder(fs, join_path(path, "snap")) || is_folder(fs, join_path(path, "wal"))) return path;
  const std::string inner = is_folder(fs, path) ? path : parent_path(path);
  if (inner == ".") return is_folder(fs, "../snap") && is_folder(fs, "../wal") ? ".." : "";
  const std::string name = base_name(inner);
  return name == "snap" || name == "wal" ? parent_path(inner) : "";
}

}  // namespace

MemberFiles member_files(FileSystem& fs, const std::string& path) {
  const std::string member = member_folder(fs, path);
  MemberFiles out;
  if (member.empty()) return out;
  if (is_folder(fs, join_path(member, "wal"))) out.wal = join_path(member, "wal");
  if (is_folder(fs, join_path(member, "snap"))) out.snap = join_path(member, "snap");
  const std::string db = join_path(out.snap, "db");
  if (!out.snap.empty() && exists(fs, db) && !is_folder(fs, db)) out.db = db;
  return out;
}

Result<> check_access(FileSystem& fs, const std::string& path) {
  const std::string member = member_folder(fs, path);
  const auto info = fs.stat(join_path(member.empty() ? path : member, "snap/db"));
  if (info || info.error().code != Code::kPermissionDenied) return {};
  return fail(Code::kPermissionDenied,
              path + ": no permission to look into it: run this as its owner",
              info.error().sys_errno);
}

Result<std::string> db_of(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  if (!info.directory) return path;
  std::string db = member_files(fs, path).db;
  if (!db.empty()) return db;
  TRUSS_TRY(check_access(fs, path));
  return fail(Code::kNotFound, path +
                                   ": is a directory, but not a data directory: no "
                                   "member/snap/db or snap/db in it");
}

}  // namespace truss::tool
