#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/waltool/data_dir.h"

namespace truss::waltool {

/// A volume that lacks the space or the inodes that etcd needs at startup.
struct FullVolume {
  /// Says in one line what is free, and what etcd needs.
  std::string text() const;

  std::string dir;  ///< a directory of the member on that volume
  std::uint64_t free_bytes = 0;
  std::uint64_t needed_bytes = 0;
  bool lacks_inodes = false;
};

/// Checks the volumes of the WAL and of the database. It skips read-only volumes, volumes that
/// report no size, and simulated file systems. It does not see the quota of a user.
/// \param last_segment  the path of the WAL segment that the member would continue
std::vector<FullVolume> find_full_volumes(FileSystem& fs, const DataDir& dir,
                                          const std::string& last_segment);

}  // namespace truss::waltool
