#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <mutex>

#include "truss/bolt/skim.h"
#include "truss/cluster/slots.h"
#include "truss/common/crc32c.h"
#include "truss/mvcc/store.h"

namespace truss::mvcc {

/// Adds the record of a live key to the hash of its slot, which is a partition of the keys that
/// members compare to locate differences. Records must be added in revision order.
inline void add_record(cluster::SlotHashes& hashes, ByteView key,
                       const bolt::SkimmedRecord& record) {
  if (key.empty()) return;  // an empty key marks a revision bump
  std::uint32_t& slot = hashes.slots[crc32c(key) % cluster::kSlots];
  slot = record.crc(slot);
}

/// A cache of the most recently computed slot hashes. Thread: any.
class KeptSlots {
 public:
  static constexpr std::size_t kMost = 4;

  void keep(cluster::SlotHashes hashes) {
    const std::lock_guard lock(mutex_);
    kept_.push_front(std::make_shared<const cluster::SlotHashes>(std::move(hashes)));
    if (kept_.size() > kMost) kept_.pop_back();
  }
  /// Returns the hashes at `revision`, or null if they are not cached.
  std::shared_ptr<const cluster::SlotHashes> find(std::int64_t revision) const {
    const std::lock_guard lock(mutex_);
    const auto found = std::find_if(kept_.begin(), kept_.end(),
                                    [&](const auto& k) { return k->revision == revision; });
    return found == kept_.end() ? nullptr : *found;
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    kept_.clear();
  }

 private:
  mutable std::mutex mutex_;
  std::deque<std::shared_ptr<const cluster::SlotHashes>> kept_;  ///< the newest first
};

}  // namespace truss::mvcc
