#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "truss/bolt/check.h"
#include "truss/common/file_system.h"

namespace truss::bolt {

struct LiveCheck {
  std::uint64_t faults = 0;
  std::uint64_t states = 0;  ///< the number of committed states that were read
};

/// Receives the share of the file's pages that has been checked, from 0 to 1. An error ends the
/// check.
using LiveCheckProgress = std::function<Result<>(double done)>;

/// Checks the tree of a file to which another process commits, without a lock or a copy. The walk
/// goes in key order. After a commit, it continues in the new state at the key that it had reached,
/// so it reads the file about once. The result for a page is discarded if a commit happened
/// before the page was completely read. Unlike check_state(), this function does not check the
/// freelist, and can miss a page that two distant parts of the tree share.
/// Errors: kCorruption if no meta page is valid; kUnavailable if 1,000 commits in a row left no
/// time to check a page; those of `progress`; I/O. Thread: any.
Result<LiveCheck> check_live(FileSystem& fs, const std::string& path, const FaultReport& report,
                             const LiveCheckProgress& progress = {});

}  // namespace truss::bolt
