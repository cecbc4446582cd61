#pragma once

#include <cstdint>
#include <vector>

#include "members/corruption.h"
#include "serve/proposer.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// On the leader, periodically compares the hashes that members computed during recent compactions,
/// and raises the CORRUPT alarm for members that differ from the majority. This is cheaper than
/// CorruptionMonitor because it reads no data.
/// Source: etcdserver/corrupt.go, CompactHashCheck.
///
/// Lives on: upkeep executor.
class CompactionMonitor {
 public:
  CompactionMonitor(ThisMember& member, Executor& executor, Proposer& proposer,
                    const mvcc::Store& store)
      : member_(member), executor_(executor), proposer_(proposer), store_(store) {}

  /// Starts a check if this member is the leader and no check is in progress.
  void check();

 private:
  void ask_next();
  void compare_hashes(const mvcc::HashKv& own, const std::vector<PeerHash>& others);
  void finish();

  ThisMember& member_;
  Executor& executor_;
  Proposer& proposer_;
  const mvcc::Store& store_;
  std::vector<mvcc::HashKv> left_;  ///< compactions still to compare, oldest first
  std::int64_t checked_ = 0;        ///< every member agreed at this revision
  std::int64_t newest_ = 0;         ///< the newest compaction in the current check
  std::int64_t reported_ = 0;       ///< the value of `newest_` when a check was last logged
  bool busy_ = false;
};

}  // namespace truss::server
