#pragma once

#include <cstdint>

#include "truss/bolt/skim.h"
#include "truss/common/crc32c.h"
#include "truss/schema/revision.h"

namespace truss::mvcc {

/// Computes the HashKV checksum over the records in the `key` bucket up to a revision. A record at
/// or before the last compaction is included only if it is still live. If no record is live, all
/// records are included. Source: mvcc/hash.go kvHasher.
class KeysHash {
 public:
  KeysHash() = default;
  /// `compacted` is the revision of the last compaction, or -1 if there was none. Without a
  /// compaction, the two sums are equal, so only one is computed.
  explicit KeysHash(std::int64_t compacted) : compacted_(compacted), any_live_(compacted < 0) {}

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

}  // namespace truss::mvcc
