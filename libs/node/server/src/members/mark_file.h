#pragma once

#include <string>

#include "truss/common/file_system.h"

namespace truss::server {

/// Creates an empty marker file for the next start to find. The file is durable on return.
inline Result<> make_mark(FileSystem& files, const std::string& path) {
  TRUSS_TRY(files.open(path, {.write = true, .create = true}));
  return files.sync_dir(parent_path(path));
}

}  // namespace truss::server
