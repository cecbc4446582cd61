#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "truss/common/executor.h"
#include "truss/common/file_system.h"

namespace truss::member {

/// Removes large files without holding up the log. All syncs on a file system wait while it frees
/// blocks, some 35 ms for a log segment where it tells the disk of each (`discard`). So the name
/// goes at once, and the blocks in steps. A file that anybody else can still read, by another name
/// or because it is open, is never cut.
///
/// Thread: any.
class GradualRemoval {
 public:
  static constexpr std::uint64_t kStepBytes = 2 << 20;
  static constexpr Duration kPause = std::chrono::milliseconds(4);

  GradualRemoval(FileSystem& files, Runtime& runtime);
  /// Errors: those of FileSystem::remove().
  Result<> remove(const std::string& path);

 private:
  class Remains;
  void step_soon(std::unique_ptr<Remains> remains);

  FileSystem& files_;
  Clock& clock_;
  const std::unique_ptr<Executor> executor_;
};

}  // namespace truss::member
