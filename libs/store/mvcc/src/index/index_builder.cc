#include "index/index_builder.h"

#include <absl/container/flat_hash_map.h>
#include <absl/hash/hash.h>

#include <algorithm>
#include <array>
#include <functional>
#include <limits>
#include <mutex>
#include <span>
#include <utility>

#include "truss/common/coding.h"
#include "truss/common/executor.h"

namespace truss::mvcc {
namespace {

constexpr int kKeyShardBits = 6;
constexpr std::size_t kKeyShards = 1U << kKeyShardBits;
/// A thread locks each shard once for this many records.
constexpr std::size_t kRecordsPerBatch = 16 * kKeyShards;

constexpr std::size_t kEntriesAhead = 16;
constexpr std::size_t kHeadBytes = 8;
/// Fewer keys than this, and keys with a longer common prefix, are compared directly.
constexpr std::ptrdiff_t kMinKeysToSortByHead = 16;
constexpr std::size_t kMaxPrefixToSortByHead = 1'000;

std::size_t hash_of_key(ByteView key) {
  return absl::HashOf(absl::string_view(key.data(), key.size()));
}

std::size_t shard_of_hash(std::size_t hash) {
  return hash >> (std::numeric_limits<std::size_t>::digits - kKeyShardBits);
}

/// Returns the key's bytes from `from` on as a number, with 0 for each missing byte.
std::uint64_t head_of(ByteView key, std::size_t from) {
  if (key.size() >= from + kHeadBytes) return load_be64(key.data() + from);
  std::uint64_t head = 0;
  for (std::size_t i = from; i < from + kHeadBytes; ++i) {
    head = head << 8 | (i < key.size() ? static_cast<std::uint8_t>(key[i]) : 0U);
  }
  return head;
}

struct SortedEntry {
  KeyEntry* entry;
  std::uint64_t head;
};

/// Sorts keys that have their first `from` bytes in common. It compares eight bytes at a time, so
/// that most comparisons touch no entry.
void sort_by_key(std::span<SortedEntry> items, std::size_t from) {
  const auto by_head = [](const auto& a, const auto& b) { return a.head < b.head; };
  const auto by_key = [](const auto& a, const auto& b) { return a.entry->key() < b.entry->key(); };
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (i + kEntriesAhead < items.size()) prefetch_entry(items[i + kEntriesAhead].entry);
    items[i].head = head_of(items[i].entry->key(), from);
  }
  if (!std::ranges::is_sorted(items, by_head)) std::ranges::sort(items, by_head);
  for (auto first = items.begin(); first != items.end();) {
    const std::uint64_t head = first->head;
    const auto last =
        std::find_if(first, items.end(), [head](auto& item) { return item.head != head; });
    const bool may_have_ended = (head & 0xff) == 0;
    if (may_have_ended || last - first < kMinKeysToSortByHead || from > kMaxPrefixToSortByHead) {
      std::sort(first, last, by_key);
    } else {
      sort_by_key({first, last}, from + kHeadBytes);
    }
    first = last;
  }
}

void sort_entries(std::vector<KeyEntry::Ptr>& entries) {
  std::vector<SortedEntry> items(entries.size());
  for (std::size_t i = 0; i < items.size(); ++i) items[i].entry = entries[i].release();
  sort_by_key(items, 0);
  for (std::size_t i = 0; i < items.size(); ++i) entries[i].reset(items[i].entry);
}

/// Runs work(0) to work(count - 1), each on its own thread, and waits for them.
void run_in_parallel(std::size_t count, const std::function<void(std::size_t)>& work) {
  std::vector<Thread> others;
  for (std::size_t i = 1; i < count; ++i)
    others.emplace_back("index-sort", [&work, i] { work(i); });
  if (count > 0) work(0);
}

}  // namespace

/// A hash table of the keys whose hashes begin with the same bits. It probes linearly, so a lookup
/// has one cache miss, which can be prefetched. Abseil's table made the start much slower.
struct alignas(64) IndexBuilder::Shard {
  /// A slot keeps a part of the hash, so that the table grows without reading the entries.
  static constexpr std::uint32_t kHashMask = INT32_MAX;
  struct [[gnu::packed]] Slot {
    KeyEntry* entry;  ///< null if the slot is free
    std::uint32_t hash : 31;
    std::uint32_t is_unsorted : 1;
  };

  Slot& slot_at(std::size_t position) { return slots[position & mask]; }

  /// Returns the slot of `key`, or the free slot for it.
  Slot& find(ByteView key, std::size_t hash) {
    for (std::size_t position = hash & kHashMask;; ++position) {
      Slot& slot = slot_at(position);
      if (slot.entry == nullptr || (slot.hash == (hash & kHashMask) && slot.entry->key() == key))
        return slot;
    }
  }

  void grow() {
    mask = 2 * mask + 1;
    for (const Slot& slot : std::exchange(slots, std::vector<Slot>(mask + 1))) {
      if (slot.entry == nullptr) continue;
      std::size_t position = slot.hash;
      while (slot_at(position).entry != nullptr) ++position;
      slot_at(position) = slot;
    }
  }

  /// Adds a record to the entry of its key. Returns that entry if it is new, and otherwise null.
  KeyEntry::Ptr add(const RecordFacts& record, std::size_t hash) {
    if (4 * keys >= 3 * mask) grow();
    KeyEntry::Ptr created;
    Slot& slot = find(record.key, hash);
    if (slot.entry == nullptr) {
      created = KeyEntry::make(record.key, record.lease != 0);
      slot = {created.get(), static_cast<std::uint32_t>(hash) & kHashMask, 0};
      ++keys;
    }
    KeyEntry& entry = *slot.entry;
    if (!entry.restore_unordered(record.revision, record.tombstone, record.created, record.version,
                                 {record.lease, record.size})) {
      slot.is_unsorted = 1;
    } else if (record.lease != 0 && !entry.lease_of(entry.newest())) {
      leases[&entry] = record.lease;
    }
    return created;
  }

  /// Sorts the histories, and releases the table.
  void finish() {
    for (const Slot& slot : std::exchange(slots, {})) {
      if (slot.is_unsorted) slot.entry->sort_changes();
    }
  }

  std::mutex mutex;  ///< guards the other members, and the histories of the entries
  std::size_t keys = 0;
  std::size_t mask = 7;
  std::vector<Slot> slots = std::vector<Slot>(mask + 1);
  /// The newest lease of each entry that was allocated without space for one.
  absl::flat_hash_map<const KeyEntry*, std::int64_t> leases;
};

IndexBuilder::IndexBuilder() : shards_(kKeyShards) {}
IndexBuilder::~IndexBuilder() = default;

void IndexBuilder::Part::add(const RecordFacts& record) {
  has_records_ = true;
  batch_.push_back(record);
  hashes_.push_back(hash_of_key(record.key));
  if (batch_.size() == kRecordsPerBatch) flush();
}

void IndexBuilder::Part::flush() {
  // The records of each shard form a linked list of positions in the batch.
  constexpr std::uint16_t kEnd = kRecordsPerBatch;
  std::array<std::uint16_t, kKeyShards> first{};
  std::array<std::uint16_t, kRecordsPerBatch> next{};
  first.fill(kEnd);
  for (auto i = static_cast<std::uint16_t>(batch_.size()); i-- > 0;)
    next[i] = std::exchange(first[shard_of_hash(hashes_[i])], i);

  std::array<KeyEntry::Ptr, kRecordsPerBatch> created;
  // The first pass skips the busy shards, so that threads do not queue up behind each other.
  for (const bool waits : {false, true}) {
    for (std::size_t number = 0; number < kKeyShards; ++number) {
      if (first[number] == kEnd) continue;
      Shard& shard = builder_.shards_[number];
      const auto lock =
          waits ? std::unique_lock(shard.mutex) : std::unique_lock(shard.mutex, std::try_to_lock);
      if (!lock) continue;
      for (auto i = first[number]; i != kEnd; i = next[i]) {
        __builtin_prefetch(&shard.slot_at(hashes_[i]));
        __builtin_prefetch(&shard.slot_at(hashes_[i] + 4));  // A probe may reach the next line.
      }
      for (auto i = std::exchange(first[number], kEnd); i != kEnd; i = next[i])
        created[i] = shard.add(batch_[i], hashes_[i]);
    }
  }
  for (KeyEntry::Ptr& entry : created) {
    if (entry == nullptr) continue;
    // Other threads may add to an entry's history, but its key never changes.
    is_sorted_ = is_sorted_ && (entries_.empty() || entries_.back()->key() < entry->key());
    entries_.push_back(std::move(entry));
  }
  batch_.clear();
  hashes_.clear();
}

/// Uses as many threads as have added records. The tables are released first, because sorting the
/// keys needs about as much memory.
void IndexBuilder::sort() {
  std::vector<Part*> used;
  for (Part& part : parts_) {
    if (part.has_records_) used.push_back(&part);
  }
  run_in_parallel(used.size(), [&](std::size_t first) {
    for (std::size_t i = first; i < kKeyShards; i += used.size()) shards_[i].finish();
  });
  run_in_parallel(used.size(), [&](std::size_t i) {
    if (!used[i]->is_sorted_) sort_entries(used[i]->entries_);
  });
}

std::int64_t IndexBuilder::lease_of(const KeyEntry& entry) const {
  if (const auto lease = entry.lease_of(entry.newest())) return *lease;
  return shards_[shard_of_hash(hash_of_key(entry.key()))].leases.at(&entry);
}

KeyTree IndexBuilder::take(std::vector<LeasedKey>& leases) {
  using Entries = std::span<KeyEntry::Ptr>;
  sort();
  std::vector<Entries> heap;
  for (Part& part : parts_) {
    if (!part.entries_.empty()) heap.emplace_back(part.entries_);
  }
  const auto later = [](Entries a, Entries b) { return a.front()->key() > b.front()->key(); };
  std::ranges::make_heap(heap, later);
  KeyTree::Builder tree;
  while (!heap.empty()) {
    std::ranges::pop_heap(heap, later);
    Entries& keys = heap.back();
    // Stay with this part for as long as its keys come first.
    do {
      if (keys.size() > kEntriesAhead) prefetch_entry(keys[kEntriesAhead].get());
      KeyEntry::Ptr entry = std::move(keys.front());
      keys = keys.subspan(1);
      if (const std::int64_t lease = lease_of(*entry); lease != 0)
        leases.push_back({IndexedKey(*entry), LeaseId{lease}});
      tree.add(std::move(entry));
    } while (!keys.empty() && (heap.size() == 1 || !later(keys, heap.front())));
    if (keys.empty()) {
      heap.pop_back();
    } else {
      std::ranges::push_heap(heap, later);
    }
  }
  return tree.take();
}

}  // namespace truss::mvcc
