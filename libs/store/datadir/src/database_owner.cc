#include "truss/datadir/database_owner.h"

#include <filesystem>

#include "truss/common/host_paths.h"

namespace truss::datadir {

DataDir owner_of_database(FileSystem& fs, const std::string& path) {
  DataDir owner = find(fs, path);
  if (owner.db == path) return owner;
  if (!uses_host_paths(fs)) return {};
  std::error_code error;
  // The given path comes first, because `snap` or the database may be a link to another volume.
  if (std::filesystem::equivalent(owner.db, path, error)) return owner;
  const std::string target = std::filesystem::canonical(path, error);
  if (error) return {};
  owner = find(fs, target);
  return owner.db == target ? owner : DataDir();
}

}  // namespace truss::datadir
