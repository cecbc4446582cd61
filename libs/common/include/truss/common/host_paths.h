#pragma once

#include "truss/common/file_system.h"

namespace truss {

/// Marks a FileSystem that passes its paths on to the kernel. Every wrapper that a tool puts
/// around its PosixFileSystem needs this base, or the checks for links and devices are skipped.
class HostPaths {
 protected:
  ~HostPaths() = default;
};

/// Whether system calls such as lstat() describe the files of `fs`.
inline bool uses_host_paths(FileSystem& fs) {
  return dynamic_cast<PosixFileSystem*>(&fs) != nullptr || dynamic_cast<HostPaths*>(&fs) != nullptr;
}

}  // namespace truss
