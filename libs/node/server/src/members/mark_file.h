#pragma once

#include <string>

#include "truss/common/file_system.h"

namespace truss::server {

/// Makes an empty file, whose being there tells the next start something. Durability: on disk.
inline Result<> make_mark(FileSystem& files, const std::string& path) {
  TRUSS_TRY(files.open(path, {.write = true, .create = true}));
  return files.sync_dir(parent_path(path));
}

}  // namespace truss::server
