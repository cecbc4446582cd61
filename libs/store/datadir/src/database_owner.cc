#include "truss/datadir/database_owner.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <vector>

#include "truss/common/host_paths.h"

namespace truss::datadir {
namespace {

using Path = std::filesystem::path;

/// Replaces the first symbolic link in `path` with its target. Returns nullopt if there is none.
std::optional<Path> follow_first_link(const Path& path) {
  Path out;
  bool followed = false;
  for (const Path& part : path) {
    std::error_code error;
    const Path target = followed ? Path() : std::filesystem::read_symlink(out / part, error);
    followed |= !target.empty();
    out /= target.empty() ? part : target;
  }
  return followed ? std::optional(out) : std::nullopt;
}

bool has_segments(FileSystem& fs, const std::string& dir) {
  const auto is_segment = [](const std::string& name) { return name.ends_with(".wal"); };
  return !dir.empty() &&
         std::ranges::any_of(fs.list(dir).value_or(std::vector<std::string>()), is_segment);
}

/// Whether a directory without a WAL shows that it is a member's, with its WAL elsewhere.
bool shows_other_wal(FileSystem& fs, const DataDir& dir) {
  return exists(fs, dir.wal_location()) || has_segments(fs, join_path(dir.data, "wal"));
}

}  // namespace

DataDir owner_of_database(FileSystem& fs, const std::string& path) {
  constexpr int kMaxLinks = 40;  // Linux follows no more than these in one path.
  DataDir first = find(fs, path);
  if (first.db != path) first = {};
  if (has_segments(fs, first.wal) || !uses_host_paths(fs)) return first;
  // A member's `db` or `snap` may be a link to another volume, so each step can name the member.
  // A directory without a WAL counts only if no later step leads to one that has a WAL.
  std::optional<Path> at = path;
  std::error_code error;
  for (int links = 0; at && links <= kMaxLinks; ++links, at = follow_first_link(*at)) {
    for (const Path& spelling : {*at, std::filesystem::absolute(*at, error)}) {
      DataDir owner = find(fs, spelling.lexically_normal());
      if (!std::filesystem::equivalent(owner.db, path, error)) continue;
      if (has_segments(fs, owner.wal)) return owner;
      if (first.db.empty() || (!shows_other_wal(fs, first) && shows_other_wal(fs, owner)))
        first = std::move(owner);
    }
  }
  return first;
}

}  // namespace truss::datadir
