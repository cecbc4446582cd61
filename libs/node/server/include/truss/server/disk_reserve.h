#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"

namespace truss::server {

/// One disk at one moment.
struct DiskRoom {
  std::uint64_t size_bytes = 0;
  std::uint64_t free_bytes = 0;  ///< for anybody
  std::uint64_t held_bytes = 0;  ///< for this member alone
  std::uint64_t owed_bytes = 0;  ///< of a log segment that could not be made in advance
};

/// Disk space that is taken before it is needed, so that no other program can take it. Writes of
/// the member that find the disk full draw on it. Thread: one, which may block.
class DiskReserve {
 public:
  virtual ~DiskReserve() = default;
  /// Errors: the disk of the directory doesn't tell.
  virtual Result<DiskRoom> room(const std::string& dir) = 0;
  /// Holds `bytes` on the disk of `dir`, or as much of it as there is. Directories on one disk
  /// share one reserve.
  virtual void hold(const std::string& dir, std::uint64_t bytes) = 0;
};

}  // namespace truss::server
