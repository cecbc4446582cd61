#pragma once

#include <absl/container/flat_hash_set.h>
#include <absl/hash/hash.h>

#include "index/key_entry.h"
#include "truss/bolt/skim.h"

namespace truss::mvcc {

/// Fingerprints of the large records that a compaction has dropped from the key index. They take
/// about a thousandth of the size of those records.
class DroppedRecords {
 public:
  void add(ByteView key, const KeyEntry::Item& item) {
    if (item.size.bytes() < bolt::kSkimmedRecordBytes) return;
    fingerprints_.insert(fingerprint(key, item.revision()));
  }
  bool contains(ByteView key, Revision revision) const {
    return fingerprints_.contains(fingerprint(key, revision));
  }

 private:
  static std::size_t fingerprint(ByteView key, Revision revision) {
    return absl::HashOf(key, revision.main, revision.sub);
  }

  absl::flat_hash_set<std::size_t> fingerprints_;
};

}  // namespace truss::mvcc
