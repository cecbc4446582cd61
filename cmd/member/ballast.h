#pragma once

#include <cstdint>
#include <mutex>
#include <string>

#include "truss/common/error.h"
#include "truss/server/disk_reserve.h"

namespace truss::member {

/// The reserve on one disk: the blocks of a file without a name. So it is in no copy of the data
/// directory, and is free for the next start however the process ends. Where the file system
/// allocates nothing in advance (ZFS) it holds nothing, and only tells what is free.
///
/// Thread: any.
class Ballast {
 public:
  Ballast() = default;
  ~Ballast();
  Ballast(const Ballast&) = delete;
  Ballast& operator=(const Ballast&) = delete;

  /// `dir`, here and below: any directory on its disk.
  Result<server::DiskRoom> room(const std::string& dir);
  /// Grows or shrinks towards `bytes`.
  void hold(const std::string& dir, std::uint64_t bytes);
  /// Gives the disk room for a write of `bytes`. False if nothing is left.
  bool release(std::uint64_t bytes);
  /// Whether a log segment of `bytes` fits and leaves the db some of the reserve.
  bool affords_segment(const std::string& dir, std::uint64_t bytes);
  /// The size of the segment that could not be made, or 0 once one could.
  void owe(std::uint64_t bytes);

 private:
  // Under `mutex_`.
  Result<server::DiskRoom> measure(const std::string& dir) const;
  void grow_by(const std::string& dir, std::uint64_t bytes);
  bool shrink_to(std::uint64_t bytes);

  std::mutex mutex_;  ///< guards those below
  int fd_ = -1;
  std::uint64_t size_ = 0;
  std::uint64_t wanted_ = 0;
  std::uint64_t owed_ = 0;
  bool denied_ = false;  ///< the disk shows free space but gives none: a quota, or no inodes
};

}  // namespace truss::member
