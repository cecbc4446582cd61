#pragma once

#include <cerrno>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "truss/recovery/volumes.h"
#include "truss/server/disk_reserve.h"

namespace truss::recovery {

inline bool is_out_of_space(const Error& error) {
  return error.sys_errno == ENOSPC || error.sys_errno == EDQUOT;
}

/// The disk reserve on one volume. Each `dir` is any directory on that volume. If the file system
/// does not preallocate, the reserve stays empty and only reports the free space.
///
/// Thread: any.
class VolumeReserve {
 public:
  explicit VolumeReserve(Volumes& volumes) : volumes_(volumes) {}

  Result<server::DiskUsage> usage(const std::string& dir);
  /// Grows or shrinks the reserve towards `bytes`.
  void hold(const std::string& dir, std::uint64_t bytes);
  /// Frees enough of the reserve for a write of `bytes`. Returns false if the reserve is empty.
  bool release(std::uint64_t bytes);
  /// Whether a WAL segment of `bytes` fits and still leaves part of the reserve for the database.
  bool segment_fits(const std::string& dir, std::uint64_t bytes);
  /// Records the size of a WAL segment that could not be allocated, or 0 after one could.
  void set_missing_segment(std::uint64_t bytes);

 private:
  // These functions require `mutex_`.
  Result<server::DiskUsage> measure(const std::string& dir) const;
  Result<> grow_by(const std::string& dir, std::uint64_t bytes);
  bool shrink_to(std::uint64_t bytes);

  Volumes& volumes_;
  std::mutex mutex_;  ///< guards the members below
  std::unique_ptr<ReserveFile> file_;
  std::uint64_t size_bytes_ = 0;
  std::uint64_t target_bytes_ = 0;
  std::uint64_t missing_segment_bytes_ = 0;
  /// The volume reports free space but allocates none, because of a quota or a lack of inodes.
  bool allocation_denied_ = false;
};

}  // namespace truss::recovery
