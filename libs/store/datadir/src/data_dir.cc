#include "truss/datadir/data_dir.h"

#include "truss/common/rename_over.h"
#include "truss/datadir/replacements.h"

namespace truss::datadir {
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
  // The name of the current directory is unknown here, so look for `snap` and `wal` in its parent.
  if (inner == ".") return is_directory(fs, "../snap") && is_directory(fs, "../wal") ? ".." : "";
  const std::string name = base_name(inner);
  return name == "snap" || name == "wal" ? parent_path(inner) : "";
}

}  // namespace

DataDir DataDir::at(const std::string& data_dir, const std::string& wal_dir) {
  DataDir out = in_member(join_path(data_dir, "member"));
  out.data = data_dir;
  if (!wal_dir.empty()) out.wal = wal_dir;
  return out;
}

DataDir DataDir::in_member(const std::string& member_dir) {
  return {join_path(member_dir, "wal"), join_path(member_dir, "snap"),
          join_path(member_dir, "snap/db"), member_dir, parent_path(member_dir)};
}

bool DataDir::is_marker(std::string_view name) {
  // With an empty `member`, the paths are bare file names.
  const DataDir names;
  return name.starts_with(names.lost_data()) || name == names.lost_commit() ||
         name == names.wal_location() || name == names.authoritative() ||
         name == names.rejoin_as_voter() || name == names.rejoin_as_learner() ||
         name == names.remember_undo() || name == names.forced() || name == names.divergent();
}

DataDir find(FileSystem& fs, const std::string& path) {
  const std::string member = member_directory(fs, path);
  if (member.empty()) return {};
  DataDir out = DataDir::in_member(member);
  // Nothing is removed here, because the caller may only want to read.
  for (const std::string& dir : {out.member, out.snap})
    (void)recover_replacements(fs, dir, ReplacedFiles::kKeep);
  if (!is_directory(fs, out.wal)) out.wal.clear();
  if (!is_directory(fs, out.snap)) out.snap.clear();
  if (!exists(fs, out.db) || is_directory(fs, out.db)) out.db.clear();
  return out;
}

Result<> recover_replaced_files(FileSystem& fs, const DataDir& dir) {
  for (const std::string& path : {dir.member, dir.snap, dir.wal})
    TRUSS_TRY(recover_replacements(fs, path, ReplacedFiles::kRemove));
  return {};
}

Result<> make_mark(FileSystem& fs, const std::string& path) {
  TRUSS_TRY(fs.open(path, {.write = true, .create = true}));
  return fs.sync_dir(parent_path(path));
}

}  // namespace truss::datadir
