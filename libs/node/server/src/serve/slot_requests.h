#pragma once

#include <cstdint>
#include <optional>

#include "state/this_member.h"
#include "truss/mvcc/store.h"
#include "truss/server/maintenance.h"

namespace truss::server {

/// Serves the queries with which the leader finds where members' data differs. Keys are hashed into
/// a fixed number of slots. The leader compares a hash of each slot, and then the keys of the slots
/// that differ. Thread: any; the work runs on the maintenance executor.
class SlotRequests {
 public:
  SlotRequests(ThisMember& member, Executor& executor, mvcc::Store& store)
      : member_(member),
        executor_(executor),
        store_(store),
        started_(static_cast<std::uint64_t>(member.clock().wall().time_since_epoch().count())) {}

  void hashes(std::int64_t revision, ResponseCallback<SlotHashes> done);
  void keys(SlotKeysRequest request, ResponseCallback<SlotKeys> done);

 private:
  Result<SlotHashes> find(std::int64_t revision);
  /// Reads one slice and schedules the next. An error ends the scan.
  Result<> scan();

  ThisMember& member_;
  Executor& executor_;
  mvcc::Store& store_;
  const std::uint64_t started_;
  std::optional<mvcc::SlotScan> scan_;  ///< the scan in progress, if any
};

}  // namespace truss::server
