#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"

namespace truss::server {

/// The two files of a member that grow.
enum class GrowingFile : std::uint8_t { kDatabase, kWal };

/// With this much free space, a member's own writes cannot fill the volume soon.
inline constexpr std::uint64_t kAmpleFreeBytes = std::uint64_t{1} << 30;

/// The space that a growing file has at one moment.
struct DiskUsage {
  std::uint64_t volume = 0;      ///< equal for files that share their free space
  std::uint64_t size_bytes = 0;  ///< of the volume
  std::uint64_t free_bytes = 0;  ///< unallocated, so other programs can take it too
  std::uint64_t held_bytes = 0;  ///< allocated for the file's growth, so nobody else can take it
  bool lacks_inodes = false;
  /// The volume reports free space, but refused the last allocation. A quota has this effect.
  bool over_quota = false;
  /// A snapshot of the volume would share the held blocks, which makes them useless.
  bool supports_snapshots = false;
  bool write_waits = false;  ///< a write to the file has used up the reserve, and waits for space
};

/// How much space to allocate in advance.
struct ReserveTarget {
  std::uint64_t held_bytes = 0;        ///< for the growth of the file
  std::uint64_t small_file_bytes = 0;  ///< in unnamed files, for `.snap` files and overwrites
  std::uint64_t leave_free_bytes = 0;  ///< the reserve never takes the last of the free space
  /// The next WAL segment gets only `held_bytes` until it becomes the tail.
  bool defers_next_segment = false;
};

/// Disk space that is allocated in advance, so that no other program can use it. The blocks belong
/// to the database and the WAL themselves, so they survive a restart. Thread: any that may block.
class DiskReserve {
 public:
  virtual ~DiskReserve() = default;
  /// Measures the space for `file`, which is in `dir`. Fails if the file system reports no size.
  virtual Result<DiskUsage> usage(GrowingFile file, const std::string& dir) = 0;
  /// Allocates as much of `target` as is available. Until the first call, there is no reserve.
  virtual void hold(GrowingFile file, const std::string& dir, const ReserveTarget& target) = 0;
  /// While this is on, a write of the database or the WAL that fits nowhere waits instead of
  /// failing. Does not block.
  virtual void allow_waiting(bool allowed) = 0;
};

}  // namespace truss::server
