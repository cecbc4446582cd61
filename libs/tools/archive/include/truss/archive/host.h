#pragma once

#include <functional>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"

namespace truss::archive {

/// What the machine gives. Disk and clock are borrowed. *Thread:* any.
struct Host {
  FileSystem& files;
  Clock& clock;
  std::function<void(Duration)> wait;  ///< returns that much later
  /// The value of an environment variable, "" if it isn't set.
  std::function<std::string(const std::string& name)> variable;
  std::string scratch;  ///< a folder with room for a copy of the db

  /// A path in `scratch` that nobody can guess.
  std::string scratch_path() const;
  /// An empty file there that has no name, so that not even kill -9 leaves it behind.
  Result<std::unique_ptr<File>> scratch_file() const;
};

}  // namespace truss::archive
