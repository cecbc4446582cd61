#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "truss/bolt/skim.h"
#include "truss/common/crc32c.h"
#include "truss/mvcc/store.h"
#include "truss/schema/revision.h"

namespace truss::mvcc {

/// Computes the HashKV checksum over the records in the `key` bucket up to a revision. A record at
/// or before the last compaction is included only if it is still live. If no record is live, all
/// records are included. Source: mvcc/hash.go kvHasher.
class KeysHash {
 public:
  KeysHash() = default;
  /// `compacted` is the revision of the last compaction, or -1 if there was none.
  explicit KeysHash(std::int64_t compacted) : compacted_(compacted) {}

  /// Records that at least one record is live at the hashed revision.
  void note_live() { any_live_ = true; }
  /// Adds the next record in revision order. `live` says whether it is live at the hashed revision.
  void add(const schema::DecodedRevision& at, const bolt::SkimmedRecord& record, bool live) {
    if (live) note_live();
    const bool old = at.revision.main <= compacted_;
    // etcd 3.4.34, 3.5.16 and later keep a tombstone at the compaction revision, while older
    // releases delete it. Skipping it gives the same hash in both cases.
    if (at.tombstone && at.revision.main == compacted_) return;
    if (!any_live_) all_ = record.crc(all_);
    if (!old || live) sum_ = record.crc(sum_);
  }

  std::int64_t compacted() const { return compacted_; }
  std::uint32_t value() const { return any_live_ ? sum_ : all_; }

 private:
  std::int64_t compacted_ = -1;
  bool any_live_ = false;
  std::uint32_t sum_ = crc32c("key");  // etcd's hash begins with the bucket's name
  std::uint32_t all_ = crc32c("key");  // the hash to use if no record is live
};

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
