#pragma once

#include <map>
#include <mutex>
#include <string>

#include "truss/common/input_files.h"

namespace truss::tool {

/// Whether `path` is `-`, `/dev/stdin`, or a descriptor as the shell's `<(command)` produces it.
bool names_piped_input(const std::string& path);

/// Wraps the kernel's file system so that piped input can be read like a file. A database needs
/// random access, so the first use copies a pipe to a temporary file. That file has no name, and
/// disappears when the process ends. A redirected file is read in place. *Thread:* any.
class PipedInput final : public InputFiles {
 public:
  using InputFiles::InputFiles;
  ~PipedInput() override;

  /// Sets the directory for the copy, before the first use. The default is $TMPDIR or /var/tmp.
  void use_scratch(std::string directory) { scratch_ = std::move(directory); }

  /// *Errors:* kInvalidArgument if piped input is a terminal, or is opened for writing.
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<FileInfo> stat(const std::string& path) override;
  /// Also accepts `-`. A small file, which may be a private key, is never copied to the disk.
  Result<std::string> read(const std::string& path, std::uint64_t limit_bytes) override;

 private:
  /// Returns a path at which the input can be opened. Copies a pipe at its first use.
  Result<std::string> resolve(const std::string& path);

  std::string scratch_;
  std::mutex mutex_;
  std::map<int, Result<int>> copies_;  ///< the descriptor of the copy of each input descriptor
};

}  // namespace truss::tool
