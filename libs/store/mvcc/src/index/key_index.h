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

/// The in-memory index of the store, which corresponds to etcd's treeIndex. It holds all keys in
/// byte order. The KeyEntry of each key lists the revisions at which the key was put or deleted.
/// The values are in the backend.
///
/// States of a key: it is live if its last change is a put, and deleted if that change is a
/// tombstone. A deleted key stays in the index, for reads of earlier revisions, until compact()
/// removes its last change.
///
/// Invariants:
/// - Each key has one entry, and changes are recorded in revision order.
/// - The address and the key of an entry never change. Only compact() frees entries, and it never
///   frees that of a live key.
///
/// Executor: none; the store's lock guards the index. Const functions require the shared lock. The
/// others require the exclusive lock, except for expect() and find_to_write().
class KeyIndex {
 public:
  /// The result of put(): the fields for the new record, and what that record replaces.
  struct Put {
    const KeyEntry* entry;
    std::int64_t created;
    std::int64_t version;
    std::optional<Revision> previous{};  ///< the revision of the replaced put, if the key was live
    std::int64_t previous_lease = 0;
  };
  KeyIndex() = default;
  /// Takes ownership of `keys`, none of which has changed after the revision `newest`.
  KeyIndex(KeyTree keys, std::int64_t newest) : tree_(std::move(keys)) { log_.forget(newest); }

  /// Records a put of `key` at `revision`.
  Put put(ByteView key, Revision revision, RecordTraits traits = {});
  /// Records a put of a live key whose entry the caller has already found.
  Put put(KeyEntry& live, Revision revision, RecordTraits traits);
  /// Records the deletion of live keys, at consecutive sub-revisions from `first` on. It is fastest
  /// if the entries are in key order.
  void tombstone(std::span<KeyEntry* const> live, Revision first);
  /// Returns the lease of a live key, or 0.
  std::int64_t lease_of(const KeyEntry& live) const;
  /// Records the lease of a live key's newest put. Each restored key that has a lease needs this.
  void note_lease(const KeyEntry& live, std::int64_t lease);
  /// Returns the entry of `key`, even if the key is deleted, or null.
  const KeyEntry* find(ByteView key) const { return tree_.lower_bound(key).at(key); }
  void find_all(std::span<const ByteView> keys, std::span<KeyEntry*> found) const {
    tree_.find_all(keys, found);
  }
  /// Looks up in advance the keys that put() and find_to_write() will receive next, in this order.
  /// A wrong prediction only costs time. This function and find_to_write() require only the shared
  /// lock, but only the single writer may call them.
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
  /// Returns the latest creations and deletions of keys, which count() must examine.
  const GenerationLog& generations() const { return log_; }
  /// Returns the number of keys in the range, including the deleted ones, without visiting them.
  std::size_t entries_in(const KeyRange& range) const;
  /// Returns how many keys of the range are live at the revision `at`, without visiting them.
  /// Returns nullopt if too many keys were created or deleted since then, so that the caller must
  /// scan the range.
  std::optional<std::int64_t> count(const KeyRange& range, Revision at) const;

  /// Compacts at most `limit` keys to the revision `at`, starting at the key `from`. Adds the
  /// removed changes to `dropped`, if it is given. Returns the key to continue with, or nullopt
  /// after the last key.
  std::optional<std::string> compact(std::int64_t at, ByteView from, std::size_t limit,
                                     DroppedRecords* dropped = nullptr);
  /// Calls visit(entry) for at most `limit` keys, starting at `from`. Returns the key to continue
  /// with, or nullopt after the last key.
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

  /// Returns the number of keys, including the deleted ones.
  std::size_t size() const { return tree_.size(); }
  /// Returns the number of live keys.
  std::size_t live() const { return tree_.live(); }

 private:
  /// Returns the position after the last key of `range`, which begins at `first`. A walk up to that
  /// position needs no key comparisons.
  KeyTree::Place end_of(const KeyRange& range, const KeyTree::Place& first) const {
    if (range.endless()) return tree_.end();
    if (range.single()) return first.at(range.key) != nullptr ? KeyTree::next(first) : first;
    return range.end <= range.key ? first : tree_.lower_bound(range.end);
  }

  KeyTree::Ranks ranks_of(const IndexScan& scan) const;

  /// Removes and returns the next entry of `expected_` if it has this key. Otherwise returns null.
  KeyEntry* take_expected(ByteView key);
  void forget_lease(const KeyEntry& live);

  KeyTree tree_;
  std::vector<KeyEntry*> expected_;  ///< the results of expect(), in reverse order
  GenerationLog log_;
  /// The leases of live keys whose entries do not hold them.
  absl::btree_map<const KeyEntry*, std::int64_t> other_leases_;
};

}  // namespace truss::mvcc
