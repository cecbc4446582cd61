#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <string>

#include "truss/common/file_system.h"
#include "truss/common/join.h"

namespace truss::tool {

/// Returns the size of an executable file, or 0 if `path` is not one.
inline off_t program_size(const std::string& path) {
  struct stat info {};
  const bool runs = ::stat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) &&
                    ::access(path.c_str(), X_OK) == 0;
  return runs ? info.st_size : 0;
}

/// Returns the first program `name` in `search_path`, or an empty string.
inline std::string first_program(const std::string& search_path, const std::string& name) {
  if (search_path.empty()) return {};
  for (const std::string& directory : split(search_path, ':')) {
    std::string path = join_path(directory.empty() ? "." : directory, name);
    if (program_size(path) > 0) return path;
  }
  return {};
}

}  // namespace truss::tool
