#include "truss/datadir/database_owner.h"

#include <filesystem>
#include <vector>

#include "truss/common/host_paths.h"

namespace truss::datadir {
namespace {

using Path = std::filesystem::path;

/// Returns `path` and the paths to which it leads. The links of the file and of its directory are
/// followed one at a time, because a member's `db` or `snap` may be a link to another volume.
std::vector<Path> paths_behind(const Path& path) {
  constexpr std::size_t kMaxPaths = 8;
  std::vector<Path> out = {path, path.lexically_normal()};
  std::error_code error;
  while (out.size() < kMaxPaths) {
    const Path at = out.back();
    const Path link = std::filesystem::is_symlink(at, error) ? at : at.parent_path();
    const Path target = link.parent_path() / std::filesystem::read_symlink(link, error);
    if (error) break;
    out.push_back((link == at ? target : target / at.filename()).lexically_normal());
  }
  out.push_back(std::filesystem::canonical(path, error));
  return out;
}

}  // namespace

DataDir owner_of_database(FileSystem& fs, const std::string& path) {
  if (DataDir owner = find(fs, path); owner.db == path) return owner;
  if (!uses_host_paths(fs)) return {};
  std::error_code error;
  for (const Path& other : paths_behind(path)) {
    if (DataDir owner = find(fs, other); std::filesystem::equivalent(owner.db, path, error))
      return owner;
  }
  return {};
}

}  // namespace truss::datadir
