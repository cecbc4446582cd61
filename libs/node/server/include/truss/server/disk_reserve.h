#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"

namespace truss::server {

/// The capacity and free space of one disk at one moment.
struct DiskUsage {
  std::uint64_t size_bytes = 0;
  std::uint64_t free_bytes = 0;  ///< available to any process
  std::uint64_t held_bytes = 0;  ///< reserved for this member
  std::uint64_t missing_segment_bytes =
      0;  ///< still needed for a WAL segment that could not be preallocated
};

/// Disk space that is allocated in advance, so that no other program can use it. When the disk is
/// full, the member's writes use this reserve. Thread: a single thread, which may block.
class DiskReserve {
 public:
  virtual ~DiskReserve() = default;
  /// Returns the space on the disk that holds `dir`. Fails if the file system does not report it.
  virtual Result<DiskUsage> usage(const std::string& dir) = 0;
  /// Reserves `bytes` on the disk that holds `dir`, or as much as is available. Directories on the
  /// same disk share one reserve.
  virtual void hold(const std::string& dir, std::uint64_t bytes) = 0;
};

}  // namespace truss::server
