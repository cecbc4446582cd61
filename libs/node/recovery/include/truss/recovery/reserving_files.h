#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "truss/common/file_system.h"
#include "truss/recovery/volumes.h"
#include "truss/server/disk_reserve.h"

namespace truss::recovery {

class VolumeReserve;

/// A file system with a disk reserve on each volume. An operation that finds its volume full takes
/// as much of the reserve as it needs and is retried. A failed sync is never retried.
///
/// Thread: any. This object must outlive the files that it opens.
class ReservingFiles final : public FileSystem, public server::DiskReserve {
 public:
  ReservingFiles(FileSystem& files, Volumes& volumes);
  ~ReservingFiles() override;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
  Result<FileInfo> stat(const std::string& path) override { return files_.stat(path); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return files_.list(path);
  }
  Result<> make_dir(const std::string& path, std::uint32_t mode) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override { return files_.remove(path); }
  Result<> sync_dir(const std::string& path) override { return files_.sync_dir(path); }

  Result<server::DiskUsage> usage(const std::string& dir) override;
  void hold(const std::string& dir, std::uint64_t bytes) override;

 private:
  class ReservingFile;

  /// Returns the reserve on the volume of `dir`, which is empty until the first hold().
  VolumeReserve& reserve_of(const std::string& dir);
  template <class Operation>
  auto retry_with(VolumeReserve& reserve, std::uint64_t bytes, Operation operation);

  FileSystem& files_;
  Volumes& volumes_;
  /// Held while a file or the reserve is allocated, and while the reserve is released. A failing
  /// allocation briefly takes all free space, and a write must not give up because of that.
  std::recursive_mutex allocation_mutex_;
  std::mutex mutex_;  ///< guards `reserves_`, from which nothing is ever removed
  std::map<VolumeId, std::unique_ptr<VolumeReserve>> reserves_;
};

}  // namespace truss::recovery
