#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <memory>

#include "truss/mvcc/kv.h"

namespace truss::mvcc {

/// The keys of a request: the one key, all keys >= key, or [key, end).
struct KeyRange {
  ByteView key;
  ByteView end;  ///< empty: the one key; a single zero byte: no end

  bool single() const { return end.empty(); }
  bool endless() const { return end.size() == 1 && end[0] == '\0'; }
  bool contains(ByteView k) const {
    if (single()) return k == key;
    return k >= key && before_end(k);
  }
  /// For a k known to be >= key.
  bool before_end(ByteView k) const { return single() ? k == key : endless() || k < end; }
};

/// The history of one key: when it changed, in order, since the last compaction. The key's bytes
/// follow the object in the same allocation.
class KeyEntry {
 public:
  struct Item {
    std::int64_t main;
    std::uint32_t sub;
    bool tombstone;
    Revision revision() const { return {main, sub}; }
  };
  struct Deleter {
    void operator()(KeyEntry* entry) const;
  };
  using Ptr = std::unique_ptr<KeyEntry, Deleter>;
  static Ptr make(ByteView key);

  ByteView key() const { return {reinterpret_cast<const char*>(this + 1), key_size_}; }
  /// The change that is current at `at`; null if none or a deletion.
  const Item* live_at(std::int64_t at) const {
    const Item* item = newest_at(at);
    return item != nullptr && !item->tombstone ? item : nullptr;
  }
  /// The newest change with main <= at, deletions included; null if none.
  const Item* newest_at(std::int64_t at) const {
    if (items_.empty()) return nullptr;
    const Item& newest = items_.back();
    return newest.main <= at ? &newest : older_at(at);
  }
  bool has(Revision revision) const;
  bool live() const { return !items_.empty() && !items_.back().tombstone; }
  bool empty() const { return items_.empty(); }
  /// When it changed first and last; it isn't empty.
  Revision first() const { return items_.front().revision(); }
  Revision last() const { return items_.back().revision(); }
  void prefetch_last() const {
    if (items_.size() > 1) __builtin_prefetch(&items_.back());
  }
  std::int64_t created() const { return created_; }
  std::int64_t version() const { return version_; }

  /// Appends; changes come in ascending order.
  void put(Revision revision);
  void tombstone(Revision revision);
  void restore(Revision revision, bool tombstone, std::int64_t created, std::int64_t version);
  /// Appends what the same key went through after its own last change.
  void follow_up(const KeyEntry& later);
  /// Drops what a compaction at `at` makes unreachable. A deletion at `at` itself stays, as in
  /// releases since 3.4.34 and 3.5.16.
  void compact(std::int64_t at);

 private:
  explicit KeyEntry(std::uint32_t key_size) : key_size_(key_size) {}
  void append(Revision revision, bool tombstone);
  const Item* older_at(std::int64_t at) const;

  absl::InlinedVector<Item, 1> items_;
  std::int64_t created_ = 0;  ///< of the present generation
  std::int64_t version_ = 0;  ///< of the newest put
  std::uint32_t key_size_;
};

/// Entries lie all over the heap: a walk would wait for memory at each without this.
inline void prefetch_entry(const KeyEntry* entry) {
  const char* at = reinterpret_cast<const char*>(entry);
  __builtin_prefetch(at);
  __builtin_prefetch(at + 64);
}

}  // namespace truss::mvcc
