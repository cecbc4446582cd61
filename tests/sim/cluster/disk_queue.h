#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::simulator {

/// The limits of a cloud volume. The default value stands for a disk without limits.
struct DiskSpeed {
  int iops = 0;
  int megabytes_per_second = 0;
};

/// Computes how long a limited disk stays busy. Writes reach the disk when their file is synced,
/// and adjacent ones share operations of up to 256 KiB. Reads come from the page cache.
class DiskQueue {
 public:
  DiskQueue(const Clock& clock, DiskSpeed speed) : clock_(clock), speed_(speed) {}

  void observe(const testing::SimOp& op);
  /// Returns the time that the disk needs for the operations that it has received so far.
  Duration backlog() const;

 private:
  using Extents = std::map<std::uint64_t, std::uint64_t>;  ///< the end of each write, by its offset

  void write_back(const Extents& extents);
  void charge(std::uint64_t bytes);

  const Clock& clock_;
  const DiskSpeed speed_;
  std::map<std::string, Extents> unsynced_;  ///< by path
  MonoTime operations_done_{};
  MonoTime bytes_done_{};
};

}  // namespace truss::simulator
