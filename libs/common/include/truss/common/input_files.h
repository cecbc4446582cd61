#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "truss/common/forwarding_files.h"
#include "truss/common/host_paths.h"

namespace truss {

/// Returns the descriptor that `/dev/stdin`, `/dev/fd/N` or `/proc/self/fd/N` names.
std::optional<int> named_descriptor(const std::string& path);

/// Whether `path` can be read only once. That is true of a named pipe, and of every descriptor
/// other than a regular file that is at its start and that this process may open again.
bool is_stream(const std::string& path);

/// Wraps the kernel's file system, and makes read_file() remember what it has read from pipes.
/// A program that reads all files that the user names through one such object can therefore reload
/// them, and can be given one pipe for several flags. Thread: any.
class InputFiles : public ForwardingFileSystem, public HostPaths {
 public:
  /// Maps every path that has been read to the contents of its pipe, or to an empty string.
  using History = std::map<std::string, std::string>;

  /// `files` must outlive this object. `earlier` is the history() from before an execve().
  explicit InputFiles(FileSystem& files, const History& earlier = {});

  /// Implements read_file(). Only the first call for a path can wait for the writer of a pipe.
  /// Later calls return the same result, unless a regular file has replaced the pipe.
  ///
  /// Errors: kResourceExhausted above `limit_bytes`; kInvalidArgument for a terminal and for a pipe
  /// that delivers only whitespace; kFailedPrecondition for a device, and for a pipe that has
  /// replaced a file; I/O errors.
  virtual Result<std::string> read(const std::string& path, std::uint64_t limit_bytes);

  History history() const;

 private:
  /// Has no value if the path is not a pipe.
  using Piped = std::optional<Result<std::string>>;

  Piped piped_contents(const std::string& path, std::uint64_t limit_bytes);

  mutable std::mutex mutex_;
  std::map<std::string, Piped> paths_;
};

}  // namespace truss
