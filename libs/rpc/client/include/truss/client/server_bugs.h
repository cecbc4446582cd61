#pragma once

#include <tuple>

namespace truss::client {

/// Whether a watch on this release of etcd can silently omit the deletions of the revision at which
/// the server has compacted. Releases 3.4.36 and 3.5.18 fixed the last such bug.
inline bool omits_compacted_deletions(int major, int minor, int patch) {
  return std::tuple(major, minor, patch) <
         (minor == 4 ? std::tuple(3, 4, 36) : std::tuple(3, 5, 18));
}

}  // namespace truss::client
