#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace truss {

/// What tells a file or a directory from a copy of it, and from another one with the same name.
struct FileIdentity {
  /// These two survive renames, changes of the owner and reboots. An inode number can be reused.
  std::uint64_t inode = 0;
  std::uint64_t created_ns = 0;  ///< 0 if the file system does not record it
  /// The mount that holds the file. It must not be stored, because a reboot can change it.
  std::uint64_t mount = 0;
};

/// Returns nullopt if `path` cannot be examined. Follows symbolic links. Thread: any.
std::optional<FileIdentity> identify_file(const std::string& path);

/// identify_file(), or its replacement for another FileSystem than the kernel's.
using IdentifyFile = std::function<std::optional<FileIdentity>(const std::string& path)>;

}  // namespace truss
