#pragma once

#include <functional>
#include <string>

#include "truss/common/file_system.h"

/// Copies files and replaces them atomically. Errors: I/O. Thread: any.
namespace truss {

enum class ZeroChunks : std::uint8_t { kWrite, kLeaveHoles };
/// Copies the file at `from` into the empty file `to`. Durability: none.
Result<> copy_file(FileSystem& fs, const std::string& from, File& to,
                   ZeroChunks zeros = ZeroChunks::kWrite);
/// Copies `from` to a new file, which replaces `to`. Durability: the contents, but not the name.
Result<> copy_and_sync(FileSystem& fs, const std::string& from, const std::string& to,
                       ZeroChunks zeros = ZeroChunks::kWrite);

/// Renames `file` from `temporary` to `path`. A crash leaves the old file or the complete new one.
/// Durability: the contents and the name.
Result<> commit_file(FileSystem& fs, File& file, const std::string& temporary,
                     const std::string& path);

struct ReplaceOptions {
  const char* suffix = ".tmp";  ///< of the temporary name
  std::uint32_t mode = 0600;
  std::function<Result<>(const std::string& temporary)> before_commit{};
};
/// Writes `bytes` to a temporary file next to `path`, and calls commit_file().
Result<> replace_file(FileSystem& fs, const std::string& path, ByteView bytes,
                      const ReplaceOptions& options = {});

}  // namespace truss
