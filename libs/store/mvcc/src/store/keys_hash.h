#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "truss/common/crc32c.h"
#include "truss/mvcc/store.h"
#include "truss/schema/revision.h"

namespace truss::mvcc {

/// The sum that HashKV makes of the records of bucket `key` up to a revision. Those of before the
/// last compaction count only if they outlive it, unless nothing does.
/// Source: mvcc/hash.go kvHasher.
class KeysHash {
 public:
  KeysHash() = default;
  /// `compacted`: the revision of the last compaction, -1 if there was none.
  explicit KeysHash(std::int64_t compacted) : compacted_(compacted) {}

  /// Some record is live at the revision hashed.
  void note_live() { any_live_ = true; }
  /// The next record in order; `live`: at the revision hashed.
  void add(const schema::DecodedRevision& at, ByteView key, ByteView value, bool live) {
    if (live) note_live();
    const bool old = at.revision.main <= compacted_;
    // Releases since 3.4.34 and 3.5.16 keep a tombstone there that the older ones delete.
    if (at.tombstone && at.revision.main == compacted_) return;
    if (!any_live_) all_ = crc32c(value, crc32c(key, all_));
    if (!old || live) sum_ = crc32c(value, crc32c(key, sum_));
  }

  std::int64_t compacted() const { return compacted_; }
  std::uint32_t value() const { return any_live_ ? sum_ : all_; }

 private:
  std::int64_t compacted_ = -1;
  bool any_live_ = false;
  std::uint32_t sum_ = crc32c("key");
  std::uint32_t all_ = crc32c("key");  // as if nothing was live
};

/// What the last compactions found at their revisions: members compare these, as each has compacted
/// there, however far it is now. Thread: any.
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
  /// Those above `revision`, in order.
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
