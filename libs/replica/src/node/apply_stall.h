#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "truss/raft/types.h"

namespace truss::replica {

/// Tells a hung state machine from one that is slow with every batch.
class ApplyStall {
 public:
  explicit ApplyStall(std::uint64_t limit_ticks) : limit_(limit_ticks) {}

  /// Counts a tick. Returns whether entries have waited without any progress for longer than the
  /// limit, and for over twice as long as before the previous progress.
  bool is_hung(raft::Index applied, raft::Index queued) {
    if (std::exchange(applied_, applied) != applied) previous_ = std::exchange(ticks_, 0);
    if (applied < queued) ++ticks_;
    return ticks_ > std::max(limit_, 2 * previous_);
  }

 private:
  const std::uint64_t limit_;
  raft::Index applied_;
  std::uint64_t ticks_ = 0;
  std::uint64_t previous_ = 0;
};

}  // namespace truss::replica
