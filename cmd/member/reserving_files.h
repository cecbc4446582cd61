#pragma once

#include <sys/types.h>

#include <map>
#include <mutex>
#include <string>

#include "ballast.h"
#include "gradual_removal.h"
#include "truss/common/file_system.h"
#include "truss/server/disk_reserve.h"

namespace truss::member {

/// The kernel's files, with a reserve on each disk: a call that finds the disk full gets as much of
/// the reserve as it needs, and is made again. A failed sync is never repeated.
///
/// Thread: any. Outlives its files.
class ReservingFiles final : public FileSystem, public server::DiskReserve {
 public:
  explicit ReservingFiles(Runtime& runtime) : removal_(files_, runtime) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<FileInfo> stat(const std::string& path) override { return files_.stat(path); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return files_.list(path);
  }
  Result<> make_dir(const std::string& path, std::uint32_t mode) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override { return removal_.remove(path); }
  Result<> sync_dir(const std::string& path) override { return files_.sync_dir(path); }

  Result<server::DiskRoom> room(const std::string& dir) override;
  void hold(const std::string& dir, std::uint64_t bytes) override;

 private:
  class DrawingFile;

  /// Empty until the first hold().
  Ballast& ballast_on(dev_t disk);
  template <class Call>
  auto drawing(dev_t disk, std::uint64_t bytes, Call call);

  PosixFileSystem files_;
  GradualRemoval removal_;
  /// Held to allocate, to grow the reserve and to draw on it. An allocation that fails takes all
  /// free space for a moment, and no write may give up because of that.
  std::recursive_mutex taking_;
  std::mutex mutex_;  ///< guards `by_disk_`, which only grows
  std::map<dev_t, Ballast> by_disk_;
};

}  // namespace truss::member
