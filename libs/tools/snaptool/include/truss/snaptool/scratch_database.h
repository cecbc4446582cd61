#pragma once

#include <memory>
#include <string>
#include <vector>

#include "truss/common/forwarding_files.h"
#include "truss/common/host_paths.h"
#include "truss/common/space_claims.h"
#include "truss/snaptool/db_file.h"

namespace truss::snaptool {

/// A file system that shows an unlinked temporary file at path(), and passes all other paths on.
/// Code that opens a database by its path can thus work on a copy that does not outlive even a
/// SIGKILL. The copy is neither locked nor synced. Its blocks are allocated before each commit, so
/// that a full volume causes an error instead of ending the process. Thread: any.
class ScratchDatabase final : public ForwardingFileSystem, public HostPaths, public SpaceClaims {
 public:
  /// Verifies the pages of `source`, and copies its newest commit. The temporary file is created
  /// at `path`, which must not exist.
  /// Errors: kCorruption; kUnavailable if the source changes; I/O.
  static Result<std::unique_ptr<ScratchDatabase>> copy_of(FileSystem& fs, DbFile& source,
                                                          const std::string& path,
                                                          const Progress& progress = {});
  /// Returns the only name in a directory that exists only in this file system. A store lists the
  /// directory of its database, and removes leftovers from it.
  const std::string& path() const { return path_; }

  /// A file that is opened at path() must not outlive this object.
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<FileInfo> stat(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& path) override;
  Result<> claim(const std::string& path, std::uint64_t end) override;
  Result<> permit_rewrite(const std::string&) override { return {}; }

 private:
  static constexpr const char* kName = "db";

  ScratchDatabase(FileSystem& fs, const std::string& directory, std::unique_ptr<File> file)
      : ForwardingFileSystem(fs), path_(join_path(directory, kName)), file_(std::move(file)) {}

  const std::string path_;
  const std::unique_ptr<File> file_;
};

}  // namespace truss::snaptool
