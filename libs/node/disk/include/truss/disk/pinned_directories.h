#pragma once

#include <map>
#include <mutex>

#include "truss/common/forwarding_files.h"

namespace truss::disk {

/// An operator may put another data directory in the place of the one that a member has open. The
/// member would then purge, create and replace files in a directory that is not its own. This
/// wrapper rejects every access to the entries of a pinned directory once another one has its path.
/// Thread: any.
class PinnedDirectories final : public ForwardingFileSystem {
 public:
  /// `files` is borrowed, and must use the kernel's paths.
  explicit PinnedDirectories(FileSystem& files) : ForwardingFileSystem(files) {}
  ~PinnedDirectories() override;
  PinnedDirectories(const PinnedDirectories&) = delete;
  PinnedDirectories& operator=(const PinnedDirectories&) = delete;

  /// Remembers the directory that is at `path` now. Does nothing if there is none.
  void pin(const std::string& path);
  /// Errors: kFailedPrecondition if `path` is or lies in a pinned directory that has been replaced.
  Result<> check(const std::string& path) const;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<std::vector<std::string>> list(const std::string& path) override;
  Result<> make_dir(const std::string& path, std::uint32_t mode) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;

 private:
  struct Pin {
    int descriptor = -1;  ///< keeps the inode number from changing and from being reused
    std::uint64_t device = 0;
    std::uint64_t inode = 0;
  };

  mutable std::mutex mutex_;
  std::map<std::string, Pin> pins_;  ///< by path, with a trailing slash; guarded by mutex_
};

}  // namespace truss::disk
