#pragma once

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "truss/mvcc/kv.h"

namespace truss::mvcc {

class DroppedRecords;

/// A size in bytes, rounded up by at most an eighth so that it fits into one byte.
class SizeClass {
 public:
  SizeClass() = default;
  explicit SizeClass(std::size_t bytes) {
    // As in a floating-point number, `code_` has a 5-bit exponent and a 3-bit mantissa.
    const std::size_t below = std::clamp<std::size_t>(bytes, 9, UINT32_MAX) - 1;
    const auto shift = static_cast<std::size_t>(std::bit_width(below)) - 4;
    code_ = static_cast<std::uint8_t>(8 * shift + (below >> shift) - 7);
  }

  std::uint64_t bytes() const { return std::uint64_t{8U + code_ % 8U} << code_ / 8U; }
  friend auto operator<=>(SizeClass, SizeClass) = default;

 private:
  std::uint8_t code_ = 0;
};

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
  /// Whether `k` is before the end of the range. It must be known to be >= key.
  bool before_end(ByteView k) const { return single() ? k == key : endless() || k < end; }
};

/// The most that a record usually needs in addition to its key and value.
inline constexpr std::size_t kRecordOverheadBytes = 32;

/// What the index keeps of a record's contents.
struct RecordTraits {
  static RecordTraits of(ByteView key, ByteView value, std::int64_t lease) {
    return {lease, SizeClass(key.size() + value.size() + kRecordOverheadBytes)};
  }
  std::int64_t lease = 0;
  SizeClass size{};
};

/// Returns the revision at which a read sees all changes of the transaction `main`.
inline Revision end_of_revision(std::int64_t main) { return {main, INT64_MAX}; }

/// The history of one key: when it changed, in order, since the last compaction. The key's bytes
/// follow the object in the same allocation. If the key was created with a lease, the lease of its
/// newest put follows them, so that other keys need no memory for one.
class KeyEntry {
 public:
  struct Item {
    std::int64_t main;
    std::uint32_t sub;
    bool tombstone;
    bool leased;
    SizeClass size;
    Revision revision() const { return {main, sub}; }
  };
  struct Deleter {
    void operator()(KeyEntry* entry) const;
  };
  using Ptr = std::unique_ptr<KeyEntry, Deleter>;
  static Ptr make(ByteView key, bool leased = false);

  ByteView key() const { return {reinterpret_cast<const char*>(this + 1), key_size_}; }
  /// Returns the put that is current at `at`, or null if the key does not exist then.
  const Item* live_at(std::int64_t at) const {
    const Item* item = newest_at(at);
    return item != nullptr && !item->tombstone ? item : nullptr;
  }
  /// Like the overload above, for a state that may be in the middle of a transaction.
  const Item* live_at(Revision at) const {
    const Item* item = newest_at(at.main);
    while (item != nullptr && item->revision() > at)
      item = item == items_.data() ? nullptr : item - 1;
    return item != nullptr && !item->tombstone ? item : nullptr;
  }
  /// Returns the newest put or deletion with main <= at, or null if there is none.
  const Item* newest_at(std::int64_t at) const {
    if (items_.empty()) return nullptr;
    const Item& newest = items_.back();
    return newest.main <= at ? &newest : older_at(at);
  }
  /// All changes, the oldest first.
  std::span<const Item> changes() const { return {items_.data(), items_.size()}; }
  bool has(Revision revision) const;
  bool live() const { return !items_.empty() && !items_.back().tombstone; }
  bool empty() const { return items_.empty(); }
  /// Return the revisions of the first and the last change. The history must not be empty.
  Revision first() const { return items_.front().revision(); }
  Revision last() const { return items_.back().revision(); }
  void prefetch_last() const {
    if (items_.size() > 1) __builtin_prefetch(&items_.back());
  }
  std::int64_t created() const { return created_; }
  std::int64_t version() const { return version_; }
  /// The newest change. The history must not be empty.
  const Item& newest() const { return items_.back(); }
  /// The size of the largest record in the history.
  SizeClass largest() const { return largest_; }
  /// A revision after which the key was neither created nor deleted.
  std::int64_t same_keys_since() const {
    return live() ? std::max(created_, items_.front().main) : items_.back().main;
  }
  /// Returns the key, the revisions and the version of the record of `put`, which is an item of
  /// this entry. Returns nullopt if the key has been deleted and created again since.
  std::optional<schema::KeyValueView> describe(const Item& put) const {
    const std::int64_t version = version_ - puts_after(put);
    if (version <= 0) return std::nullopt;
    return schema::KeyValueView{key(), created_, put.main, version};
  }
  /// Returns the lease of the record of `put`, or nullopt if it must be read from the database.
  std::optional<std::int64_t> lease_of(const Item& put) const {
    if (!put.leased) return 0;
    const std::int64_t lease = puts_after(put) == 0 ? stored_lease() : 0;
    return lease != 0 ? std::optional(lease) : std::nullopt;
  }

  /// These functions append a change, in ascending order of revisions. restore() takes the create
  /// revision and the version from a stored record.
  void put(Revision revision, RecordTraits traits = {});
  void tombstone(Revision revision);
  void restore(Revision revision, bool tombstone, std::int64_t created, std::int64_t version,
               RecordTraits traits = {});
  struct Restored {
    bool is_in_order;  ///< If not, sort_changes() must be called before the history is read.
    bool is_newest_put;
  };
  /// Like restore(), for changes that arrive in any order. It takes amortized constant time.
  Restored restore_unordered(Revision revision, bool tombstone, std::int64_t created,
                             std::int64_t version, RecordTraits traits);
  void sort_changes();
  /// Drops the changes that a compaction at `at` makes unreachable. A deletion at `at` itself
  /// stays, as in etcd since 3.4.34 and 3.5.16.
  void compact(std::int64_t at, DroppedRecords* dropped = nullptr);

 private:
  KeyEntry(std::uint32_t key_size, bool stores_lease)
      : key_size_(key_size), stores_lease_(stores_lease) {}
  void append(const Item& item);
  void append_put(Revision revision, RecordTraits traits);
  /// The number of changes after `put`, not counting a final deletion.
  std::int64_t puts_after(const Item& put) const {
    return &items_.back() - &put - (items_.back().tombstone ? 1 : 0);
  }
  /// Returns 0 if the lease is unknown.
  std::int64_t stored_lease() const;
  void store_lease(std::int64_t lease);
  const Item* older_at(std::int64_t at) const;

  absl::InlinedVector<Item, 1> items_;
  std::int64_t created_ = 0;  ///< of the newest put
  std::int64_t version_ = 0;  ///< of the newest put
  std::uint32_t key_size_;
  SizeClass largest_;
  bool stores_lease_;
};

/// Entries are scattered over the heap, so a walk without prefetching has a cache miss at each.
inline void prefetch_entry(const KeyEntry* entry) {
  const char* at = reinterpret_cast<const char*>(entry);
  __builtin_prefetch(at);
  __builtin_prefetch(at + 64);
}

}  // namespace truss::mvcc
