#pragma once

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_set.h>
#include <absl/hash/hash.h>

#include <optional>
#include <vector>

#include "index/key_entry.h"
#include "truss/bolt/skim.h"

namespace truss::mvcc {

/// The records that a compaction has dropped from the key index, and must still delete from the
/// database. The list of dropped puts saves an index lookup per record. The fingerprints (hashes of
/// key and revision) identify the large records, whose values the compaction does not read.
class DroppedRecords {
 public:
  /// The list of revisions is abandoned beyond this size, at which it takes about 25 MB.
  static constexpr std::size_t kMaxListed = 1 << 20;

  void add(ByteView key, const KeyEntry::Item& item) {
    if (is_listing_ && !item.tombstone && added_.size() <= kMaxListed)
      added_.push_back(item.revision());
    if (item.size.bytes() < bolt::kSkimmedRecordBytes) return;
    fingerprints_.insert(fingerprint(key, item.revision()));
  }
  /// Whether a large record was dropped. Smaller records have no fingerprint.
  bool contains(ByteView key, Revision revision) const {
    return fingerprints_.contains(fingerprint(key, revision));
  }

  /// Sorts the added revisions into the list. add() leaves this out, because it blocks writers.
  void update_list() {
    if (listed_.size() + added_.size() > kMaxListed) return abandon_list();
    listed_.insert(added_.begin(), added_.end());
    added_.clear();
  }
  void abandon_list() {
    is_listing_ = false;
    added_ = std::vector<Revision>();
    listed_.clear();
  }
  /// Returns whether the put at `revision` was dropped before the last update_list(), or nullopt if
  /// the list was abandoned.
  std::optional<bool> has_put(Revision revision) const {
    return is_listing_ ? std::optional(listed_.contains(revision)) : std::nullopt;
  }

 private:
  static std::size_t fingerprint(ByteView key, Revision revision) {
    return absl::HashOf(key, revision.main, revision.sub);
  }

  absl::flat_hash_set<std::size_t> fingerprints_;
  bool is_listing_ = true;
  std::vector<Revision> added_;
  absl::btree_set<Revision> listed_;
};

}  // namespace truss::mvcc
