#pragma once

#include <memory>
#include <string>
#include <vector>

#include "truss/common/forwarding_files.h"
#include "truss/common/host_paths.h"
#include "truss/common/space_claims.h"
#include "truss/snaptool/db_file.h"

namespace truss::snaptool {

/// A copy of a database to which a WAL has been applied. As a file system, it shows the copy at the
/// path of the original, and passes all other paths on. The copy is neither locked nor synced. Its
/// blocks are allocated before each commit, so that a full volume causes an error instead of ending
/// the process. Thread: any.
class ScratchDatabase final : public ForwardingFileSystem, public HostPaths, public SpaceClaims {
 public:
  enum class Use : std::uint8_t {
    kTemporary,  ///< The file must not exist. It is unlinked, so it does not outlive a SIGKILL.
    kOutput,     ///< The file stays, holds no deleted data, and ends with its last page.
  };

  /// Verifies the pages of `source`, copies its newest commit to `path`, and runs `replay` on it.
  /// Errors: kCorruption; kUnavailable if the source changes; those of `replay`; I/O.
  static Result<std::unique_ptr<ScratchDatabase>> create(FileSystem& fs, DbFile& source,
                                                         const std::string& path, Use use,
                                                         const Replay& replay,
                                                         const Progress& progress);
  const std::string& path() const { return path_; }
  File& file() const { return *file_; }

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

  std::string path_;
  const std::unique_ptr<File> file_;
};

}  // namespace truss::snaptool
