#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "index/generation_log.h"
#include "index/key_entry.h"
#include "index/key_tree.h"

namespace truss::mvcc {

/// The progress of a pass over a range. It stays valid while the index changes.
struct IndexScan {
  KeyRange range;
  Revision at;
  bool descending = false;
  bool count = false;  ///< Keys that are known to be live are added to `counted`, not returned.

  std::int64_t counted = 0;
  bool done = false;
  std::optional<std::string> resume{};  ///< the first key that has not been returned
};

/// Upper bounds for a read of a range.
struct RangeExtent {
  std::uint64_t scanned = 0;   ///< entries that the search for the keys examines
  std::uint64_t counting = 0;  ///< entries that a count of the whole range examines
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  ///< of the records of these keys
  std::uint64_t largest_record = 0;
  std::uint64_t longest_key = 0;
};

/// All keys in byte order, each once, with its history.
/// Thread: guarded by the store's lock.
class KeyIndex {
 public:
  struct Put {
    const KeyEntry* entry;
    std::int64_t created;
    std::int64_t version;
    std::optional<Revision> previous{};  ///< of the put that it replaces
    std::int64_t previous_lease = 0;
  };
  KeyIndex() = default;
  /// Of keys of which none changed after `newest`.
  KeyIndex(KeyTree keys, std::int64_t newest) : tree_(std::move(keys)) { log_.forget(newest); }

  /// Notes a put and returns what its record must say.
  Put put(ByteView key, Revision revision, RecordTraits traits = {});
  /// The same for a live key that was found already.
  Put put(KeyEntry& live, Revision revision, RecordTraits traits);
  /// Notes the deletion of live keys, with consecutive sub revisions from `first` on. It is
  /// fastest if they are in key order.
  void tombstone(std::span<KeyEntry* const> live, Revision first);
  /// Returns the lease of a live key, or 0.
  std::int64_t lease_of(const KeyEntry& live) const;
  /// Records the lease of a live key's newest put. Each restored key that has a lease needs this.
  void note_lease(const KeyEntry& live, std::int64_t lease);
  const KeyEntry* find(ByteView key) const { return tree_.lower_bound(key).at(key); }
  void find_all(std::span<const ByteView> keys, std::span<KeyEntry*> found) const {
    tree_.find_all(keys, found);
  }
  /// Looks up ahead the keys that put() and find_to_write() will get next, in this order. A wrong
  /// guess only costs time. Both this and find_to_write() need no more than the shared lock, but
  /// are for the one writer.
  void expect(std::span<const ByteView> keys);
  KeyEntry* find_to_write(ByteView key);

  /// Replaces `out` with the scan's next entries, at most `most` (at least 1) of them. They
  /// include every key that is live at the scan's revision and is not added to `scan.counted`.
  void next(IndexScan& scan, std::size_t most, KeyTree::Entries& out) const;
  /// Returns upper bounds for a read of the first `most` keys of a range at the revision `at`. It
  /// visits only the entries of a few leaves.
  RangeExtent measure(const KeyRange& range, std::int64_t at, std::size_t most = SIZE_MAX,
                      bool descending = false) const;
  /// Returns an upper bound for the size of every record.
  std::uint64_t largest_record() const { return tree_.summary().largest.bytes(); }
  /// The number of creations and deletions that count() goes through; nullopt if it fails.
  std::optional<std::size_t> changes_since(std::int64_t at) const { return log_.since(at); }
  /// How many keys of the range are live at `at`, told without a look at them; nullopt if so much
  /// has happened since that it takes one.
  std::optional<std::int64_t> count(const KeyRange& range, std::int64_t at) const;

  /// Compacts at most `limit` keys from `from` on. Returns the key to go on with, nullopt at the
  /// end.
  std::optional<std::string> compact(std::int64_t at, ByteView from, std::size_t limit,
                                     DroppedRecords* dropped = nullptr);
  /// Calls visit(entry) for at most `limit` keys from `from` on; returns as compact.
  template <class Visit>
  std::optional<std::string> walk(ByteView from, std::size_t limit, Visit&& visit) const {
    std::optional<std::string> next;
    KeyTree::walk(tree_.lower_bound(from), tree_.end(), [&](const KeyEntry& entry) {
      if (limit == 0) {
        next = entry.key();
        return false;
      }
      --limit;
      visit(entry);
      return true;
    });
    return next;
  }

  std::size_t size() const { return tree_.size(); }
  /// Those not deleted.
  std::size_t live() const { return tree_.live(); }

 private:
  /// The first place beyond a range that begins at `first`: looked for once, so that a walk
  /// compares no keys.
  KeyTree::Place end_of(const KeyRange& range, const KeyTree::Place& first) const {
    if (range.endless()) return tree_.end();
    if (range.single()) return first.at(range.key) != nullptr ? KeyTree::next(first) : first;
    return range.end <= range.key ? first : tree_.lower_bound(range.end);
  }

  KeyTree::Ranks ranks_of(const IndexScan& scan) const;

  /// Null if the key isn't the one expected next.
  KeyEntry* take_expected(ByteView key);
  void forget_lease(const KeyEntry& live);

  KeyTree tree_;
  std::vector<KeyEntry*> expected_;  ///< the next one last
  GenerationLog log_;
  /// The leases of live keys whose entries do not hold them.
  absl::btree_map<const KeyEntry*, std::int64_t> other_leases_;
};

}  // namespace truss::mvcc
