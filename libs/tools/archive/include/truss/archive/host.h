#pragma once

#include <functional>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"

namespace truss::archive {

/// The services that this library takes from its environment. `files` and `clock` are borrowed.
/// *Thread:* any.
struct Host {
  FileSystem& files;
  Clock& clock;
  std::function<void(Duration)> wait;  ///< Sleeps for the given duration.
  /// Returns the value of an environment variable, or "" if the variable is not set.
  std::function<std::string(const std::string& name)> variable;
  std::string scratch;  ///< A directory with enough free space for a copy of the database.

  /// Returns an unpredictable path in `scratch`.
  std::string scratch_path() const;
  /// Creates an empty, unlinked file in `scratch`, which does not outlive even a SIGKILL.
  Result<std::unique_ptr<File>> scratch_file() const;
};

}  // namespace truss::archive
