#pragma once

#include <array>
#include <atomic>
#include <mutex>
#include <set>
#include <vector>

#include "truss/apply/response.h"
#include "truss/mvcc/backend.h"

namespace truss::apply {

/// The alarms that are on, kept in bucket `alarm`. Thread: apply; those marked *any* take a lock.
class Alarms {
 public:
  /// Reads the bucket. Errors: kCorruption.
  Result<> load(mvcc::Backend& backend);
  /// Switches on; idempotent. AlarmType::kNone is ignored. Returns the alarms it names.
  /// An alarm counts as caused by a full disk only if every activation says so.
  std::vector<AlarmMember> activate(const AlarmMember& alarm, bool disk_full = false);
  /// Switches off exactly that alarm of that member. Returns what was switched off.
  std::vector<AlarmMember> deactivate(const AlarmMember& alarm);
  /// All of a type; kNone: all. Thread: any.
  std::vector<AlarmMember> list(AlarmType type = AlarmType::kNone) const;
  /// The members whose NOSPACE alarm ends by itself. Thread: any.
  std::vector<raft::NodeId> caused_by_full_disk() const;
  /// Whether some member has that alarm, which is one that etcd defines, on. Thread: any.
  bool active(AlarmType type) const {
    return counts_.at(static_cast<std::size_t>(type)).load(std::memory_order_relaxed) > 0;
  }

 private:
  void count();

  mvcc::Backend* backend_ = nullptr;
  mutable std::mutex mutex_;
  std::set<AlarmMember> on_;
  std::set<AlarmMember> disk_full_;              // a subset of `on_`
  std::array<std::atomic<int>, 3> counts_ = {};  // by type; requests may name others
};

}  // namespace truss::apply
