#pragma once

#include <cstdint>
#include <vector>

#include "members/corruption.h"
#include "serve/proposer.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// On the leader: compares from time to time what each member found of its data at the last
/// compactions, which all did at the same revisions, and raises the alarm CORRUPT for who differs
/// from most. Cheaper than CorruptionMonitor: nothing is read for it.
/// Source: etcdserver/corrupt.go, CompactHashCheck.
///
/// Lives on: upkeep executor.
class CompactionMonitor {
 public:
  CompactionMonitor(ThisMember& member, Executor& executor, Proposer& proposer,
                    const mvcc::Store& store)
      : member_(member), executor_(executor), proposer_(proposer), store_(store) {}

  /// Looks, if this member leads and isn't looking already.
  void check();

 private:
  void ask_next();
  void judge(const mvcc::HashKv& own, const std::vector<PeerHash>& others);
  void finish();

  ThisMember& member_;
  Executor& executor_;
  Proposer& proposer_;
  const mvcc::Store& store_;
  std::vector<mvcc::HashKv> left_;  ///< still to compare, the latest last
  std::int64_t checked_ = 0;        ///< every member agreed at this revision
  std::int64_t newest_ = 0;         ///< of those compared now
  std::int64_t reported_ = 0;       ///< ... when the log said last that it is done
  bool busy_ = false;
};

}  // namespace truss::server
