#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "truss/mvcc/store.h"

namespace truss::mvcc {

/// The hashes computed by the most recent compactions. Members can compare these hashes regardless
/// of their current revisions, because all members compact at the same revisions. Thread: any.
class KeptHashes {
 public:
  static constexpr std::size_t kMost = 10;

  void keep(const HashKv& hash) {
    std::lock_guard lock(mutex_);
    by_revision_.insert_or_assign(hash.hash_revision, hash);
    if (by_revision_.size() > kMost) by_revision_.erase(by_revision_.begin());
  }
  std::optional<HashKv> find(std::int64_t revision) const {
    std::lock_guard lock(mutex_);
    const auto it = by_revision_.find(revision);
    return it == by_revision_.end() ? std::nullopt : std::optional(it->second);
  }
  /// Returns the hashes for revisions greater than `revision`, in ascending order.
  std::vector<HashKv> above(std::int64_t revision) const {
    std::lock_guard lock(mutex_);
    std::vector<HashKv> out;
    for (auto it = by_revision_.upper_bound(revision); it != by_revision_.end(); ++it) {
      out.push_back(it->second);
    }
    return out;
  }
  void clear() {
    std::lock_guard lock(mutex_);
    by_revision_.clear();
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::int64_t, HashKv> by_revision_;
};

}  // namespace truss::mvcc
