#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "truss/common/clock.h"

namespace truss::server {

/// Decides how long proposals wait for the previous batch, so that they share their messages and
/// syncs. See docs/decisions/0030-run-to-completion.md.
///
/// Nothing waits while the log is committed, so batches form only when requests arrive faster than
/// they commit. While entries are uncommitted:
/// - On every member, proposals do not wake the raft loop while the WAL syncs. An iteration that
///   runs for another reason takes them.
/// - A leader keeps a small batch back even then, for up to twice the time of its own sync and at
///   most kMaxWait. The wait thus does not grow with the distance to the peers.
///
/// RaftMailbox guards this object with its lock.
class BatchWindow {
 public:
  static constexpr Duration kMaxWait = std::chrono::milliseconds(4);
  /// A batch of this size would gain little from more proposals.
  static constexpr std::size_t kEnoughProposals = 32;
  static constexpr std::size_t kEnoughBytes = 256 << 10;

  /// Records that an append was passed to the WAL. `replicates` says that it holds entries which
  /// this member, as the leader, also sends to others.
  void record_append(MonoTime now, bool replicates) {
    ++unsynced_appends_;
    if (!replicates) return;
    began_ = now;
    ends_ = now + kMaxWait;
  }
  void record_synced(int appends, MonoTime now) {
    unsynced_appends_ -= appends;
    if (unsynced_appends_ == 0) ends_ = std::min(ends_, now + (now - began_));
  }
  void record_uncommitted(bool uncommitted) { has_uncommitted_ = uncommitted; }

  bool has_uncommitted() const { return has_uncommitted_; }
  /// Whether a new proposal must not wake the raft loop. The end of the sync wakes it instead.
  bool awaits_sync() const { return has_uncommitted_ && unsynced_appends_ > 0; }
  /// Whether an iteration must leave a batch of this size in the mailbox. That ends at ends().
  bool holds(MonoTime now, std::size_t proposals, std::size_t bytes) const {
    return has_uncommitted_ && now < ends_ && proposals < kEnoughProposals && bytes < kEnoughBytes;
  }
  MonoTime ends() const { return ends_; }

 private:
  int unsynced_appends_ = 0;
  bool has_uncommitted_ = false;
  MonoTime began_;
  MonoTime ends_;
};

}  // namespace truss::server
