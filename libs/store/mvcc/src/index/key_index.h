#pragma once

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

/// All keys in byte order, each once, with its history.
/// Thread: guarded by the store's lock.
class KeyIndex {
 public:
  struct Put {
    std::int64_t created;
    std::int64_t version;
    std::optional<Revision> previous{};  ///< of the put that it replaces
  };
  KeyIndex() = default;
  /// Of keys of which none changed after `newest`.
  KeyIndex(KeyTree keys, std::int64_t newest) : tree_(std::move(keys)) { log_.forget(newest); }

  /// Notes a put and returns what its record must say.
  Put put(ByteView key, Revision revision);
  /// The same for a live key that was found already.
  static Put put(KeyEntry& live, Revision revision);
  /// Notes a deletion of a live key; returns the revision of its last put.
  Revision tombstone(ByteView key, Revision revision);
  const KeyEntry* find(ByteView key) const { return tree_.lower_bound(key).at(key); }
  void find_all(std::span<const ByteView> keys, std::span<KeyEntry*> found) const {
    tree_.find_all(keys, found);
  }
  /// Looks up ahead the keys that put() and find_to_write() will get next, in this order. A wrong
  /// guess only costs time. Both this and find_to_write() need no more than the shared lock, but
  /// are for the one writer.
  void expect(std::span<const ByteView> keys);
  KeyEntry* find_to_write(ByteView key);

  /// Calls visit(entry, item) for each key of the range that is live at `at`, in key order, until
  /// it returns false.
  template <class Visit>
  void visit(const KeyRange& range, std::int64_t at, Visit&& visit) const {
    const KeyTree::Place first = tree_.lower_bound(range.key);
    KeyTree::walk(first, end_of(range, first), [&](const KeyEntry& entry) {
      const KeyEntry::Item* item = entry.live_at(at);
      return item == nullptr || visit(entry, *item);
    });
  }
  /// The same for at most `most` keys, live or not. Returns the key to go on with, nullopt at the
  /// end or if visit returned false.
  template <class Visit>
  std::optional<std::string> visit_some(const KeyRange& range, std::int64_t at, std::size_t most,
                                        Visit&& visit) const {
    std::optional<std::string> next;
    const KeyTree::Place first = tree_.lower_bound(range.key);
    KeyTree::walk(first, end_of(range, first), [&](const KeyEntry& entry) {
      if (most-- == 0) {
        next = entry.key();
        return false;
      }
      const KeyEntry::Item* item = entry.live_at(at);
      return item == nullptr || visit(entry, *item);
    });
    return next;
  }
  /// How many keys of the range are live at `at`, told without a look at them; nullopt if so much
  /// has happened since that it takes one.
  std::optional<std::int64_t> count(const KeyRange& range, std::int64_t at) const;

  /// Compacts at most `limit` keys from `from` on. Returns the key to go on with, nullopt at the
  /// end.
  std::optional<std::string> compact(std::int64_t at, ByteView from, std::size_t limit);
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

  /// Null if the key isn't the one expected next.
  KeyEntry* take_expected(ByteView key);

  KeyTree tree_;
  std::vector<KeyEntry*> expected_;  ///< the next one last
  GenerationLog log_;
};

}  // namespace truss::mvcc
