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

#include "truss/common/check.h"
#include "truss/common/coding.h"
#include "truss/common/executor.h"

namespace truss::mvcc {
namespace {

constexpr int kKeyShardBits = 6;
constexpr std::size_t kKeyShards = 1U << kKeyShardBits;
/// A thread locks each shard once for this many records.
constexpr std::size_t kRecordsPerBatch = 16 * kKeyShards;
/// Each later record of a key can cause two surplus entries: its own, and after a deletion that of
/// the next creation. This ratio keeps them below an eighth of all entries.
constexpr std::size_t kFirstRecordsPerLater = 16;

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

/// Returns the record of an entry that has one change.
RecordFacts only_record_of(const KeyEntry& entry) {
  TRUSS_CHECK(entry.changes().size() == 1);
  const KeyEntry::Item& item = entry.newest();
  return {item.revision(), item.tombstone,  entry.key(),
          entry.created(), entry.version(), entry.lease_of(item).value(),
          item.size};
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

  /// Returns the slot of `key`. If the key is new, `new_entry()` supplies its entry.
  template <class NewEntry>
  Slot& find_or_add(ByteView key, std::size_t hash, NewEntry new_entry) {
    if (4 * keys >= 3 * mask) grow();
    Slot& slot = find(key, hash);
    if (slot.entry == nullptr) {
      slot = {new_entry(), static_cast<std::uint32_t>(hash) & kHashMask, 0};
      ++keys;
    }
    return slot;
  }

  /// Returns false if the entry's changes must be sorted afterwards.
  bool add_change(KeyEntry& entry, const RecordFacts& record) {
    const auto [is_in_order, is_newest_put] =
        entry.restore_unordered(record.revision, record.tombstone, record.created, record.version,
                                {record.lease, record.size});
    if (is_newest_put && !entry.lease_of(entry.newest())) leases[&entry] = record.lease;
    return is_in_order;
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

IndexBuilder::IndexBuilder(std::int64_t compacted) : compacted_(compacted), shards_(kKeyShards) {}
IndexBuilder::~IndexBuilder() = default;

void IndexBuilder::Part::add(const RecordFacts& record) {
  has_records_ = true;
  batch_.push_back(record);
  if (batch_.size() == kRecordsPerBatch) flush();
}

void IndexBuilder::Part::flush() {
  if (builder_.may_defer(batch_)) {
    defer_first_records();
  } else {
    builder_.look_up_deferred();
  }
  look_up_records();
}

/// A compaction leaves at most one record of each key up to its revision.
bool IndexBuilder::begins_history(const RecordFacts& record) const {
  return !record.tombstone && (record.version == 1 || record.revision.main <= compacted_);
}

bool IndexBuilder::may_defer(const std::vector<RecordFacts>& batch) {
  std::size_t first = 0;
  std::size_t later = 0;
  for (const RecordFacts& record : batch)
    (begins_history(record) ? first : later) += sizeof(KeyEntry) + record.key.size();
  const std::lock_guard lock(mutex_);
  first_bytes_ += first;
  later_bytes_ += later;
  return later_bytes_ * kFirstRecordsPerLater < first_bytes_;
}

/// Leaves the other records in the batch.
void IndexBuilder::Part::defer_first_records() {
  Block& block = deferred_.blocks.emplace_back();
  block.reserve(batch_.size());
  std::size_t left = 0;
  for (const RecordFacts& record : batch_) {
    if (!builder_.begins_history(record)) {
      batch_[left++] = record;
      continue;
    }
    deferred_.note_key(record.key);
    block.push_back(KeyEntry::make(record.key, record.lease != 0));
    block.back()->restore(record.revision, record.tombstone, record.created, record.version,
                          {record.lease, record.size});
  }
  batch_.resize(left);
  const std::lock_guard lock(builder_.mutex_);
  builder_.deferred_blocks_.push_back(&block);
}

template <class KeyAt, class Visit>
void IndexBuilder::visit_shards(std::size_t count, KeyAt key_at, Visit visit) {
  std::array<std::size_t, kRecordsPerBatch> hashes{};
  for (std::size_t i = 0; i < count; ++i) hashes[i] = hash_of_key(key_at(i));
  // The records of each shard form a linked list of positions in the batch.
  constexpr std::uint16_t kEnd = kRecordsPerBatch;
  std::array<std::uint16_t, kKeyShards> first{};
  std::array<std::uint16_t, kRecordsPerBatch> next{};
  first.fill(kEnd);
  for (auto i = static_cast<std::uint16_t>(count); i-- > 0;)
    next[i] = std::exchange(first[shard_of_hash(hashes[i])], i);

  // The first pass skips the busy shards, so that threads do not queue up behind each other.
  for (const bool waits : {false, true}) {
    for (std::size_t number = 0; number < kKeyShards; ++number) {
      if (first[number] == kEnd) continue;
      Shard& shard = shards_[number];
      const auto lock =
          waits ? std::unique_lock(shard.mutex) : std::unique_lock(shard.mutex, std::try_to_lock);
      if (!lock) continue;
      for (auto i = first[number]; i != kEnd; i = next[i]) {
        __builtin_prefetch(&shard.slot_at(hashes[i]));
        __builtin_prefetch(&shard.slot_at(hashes[i] + 4));  // A probe may reach the next line.
      }
      for (auto i = std::exchange(first[number], kEnd); i != kEnd; i = next[i])
        visit(shard, i, hashes[i]);
    }
  }
}

void IndexBuilder::Part::look_up_records() {
  Block created(batch_.size());
  const auto key_at = [&](std::size_t i) { return batch_[i].key; };
  builder_.visit_shards(batch_.size(), key_at, [&](Shard& shard, std::size_t i, std::size_t hash) {
    const RecordFacts& record = batch_[i];
    Shard::Slot& slot = shard.find_or_add(record.key, hash, [&] {
      // A deletion does not show whether the puts of its key have a lease.
      created[i] = KeyEntry::make(record.key, record.lease != 0 || record.tombstone);
      return created[i].get();
    });
    if (!shard.add_change(*slot.entry, record)) slot.is_unsorted = 1;
  });
  for (std::size_t i = 0; i < created.size(); ++i) {
    if (created[i] != nullptr) looked_up_.note_key(key_at(i));
  }
  std::erase(created, nullptr);
  created.shrink_to_fit();
  if (!created.empty()) looked_up_.blocks.push_back(std::move(created));
  batch_.clear();
}

/// Adds the deferred entries of all parts to the table. Threads that call it share that work.
void IndexBuilder::look_up_deferred() {
  for (std::unique_lock lock(mutex_); !deferred_blocks_.empty(); lock.lock()) {
    Block& block = *deferred_blocks_.back();
    deferred_blocks_.pop_back();
    lock.unlock();
    const auto key_at = [&](std::size_t i) { return block[i]->key(); };
    visit_shards(block.size(), key_at, [&](Shard& shard, std::size_t i, std::size_t hash) {
      Shard::Slot& slot = shard.find_or_add(key_at(i), hash, [&] { return block[i].get(); });
      if (slot.entry == block[i].get()) return;
      if (!shard.add_change(*slot.entry, only_record_of(*block[i]))) slot.is_unsorted = 1;
      block[i].reset();
    });
  }
}

void IndexBuilder::Run::sort() {
  std::size_t count = 0;
  for (Block& block : blocks) {
    std::erase(block, nullptr);
    count += block.size();
  }
  std::erase_if(blocks, [](const Block& block) { return block.empty(); });
  if (is_ascending) return;
  std::vector<SortedEntry> items;
  items.reserve(count);
  for (Block& block : blocks) {
    for (KeyEntry::Ptr& entry : block) items.push_back({entry.release(), 0});
  }
  sort_by_key(items, 0);
  auto next = items.begin();
  for (Block& block : blocks) {
    for (KeyEntry::Ptr& entry : block) entry.reset(next++->entry);
  }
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
    used[i]->deferred_.sort();
    used[i]->looked_up_.sort();
  });
}

/// At most one of the entries was in the table, and only that one can have several changes.
void IndexBuilder::merge(Block& entries) {
  const auto changes = [](const KeyEntry::Ptr& entry) { return entry->changes().size(); };
  entries.front().swap(*std::ranges::max_element(entries, {}, changes));
  KeyEntry& kept = *entries.front();
  Shard& shard = shards_[shard_of_hash(hash_of_key(kept.key()))];
  for (; entries.size() > 1; entries.pop_back())
    shard.add_change(kept, only_record_of(*entries.back()));
  kept.sort_changes();
}

std::int64_t IndexBuilder::lease_of(const KeyEntry& entry) const {
  if (const auto lease = entry.lease_of(entry.newest())) return *lease;
  return shards_[shard_of_hash(hash_of_key(entry.key()))].leases.at(&entry);
}

KeyTree IndexBuilder::take(std::vector<LeasedKey>& leases) {
  struct Cursor {
    Run* run;
    std::span<KeyEntry::Ptr> rest;  ///< of the run's first block
  };
  sort();
  std::vector<Cursor> heap;
  for (Part& part : parts_) {
    for (Run* run : {&part.deferred_, &part.looked_up_}) {
      if (!run->blocks.empty()) heap.push_back({run, run->blocks.front()});
    }
  }
  KeyTree::Builder tree;
  const auto add = [&](KeyEntry::Ptr& entry) {
    if (const std::int64_t lease = lease_of(*entry); lease != 0)
      leases.push_back({IndexedKey(*entry), LeaseId{lease}});
    tree.add(std::move(entry));
  };
  Block same_key;
  const auto finish_key = [&] {
    if (same_key.size() > 1) merge(same_key);
    if (!same_key.empty()) add(same_key.front());
    same_key.clear();
  };
  const auto later = [](const Cursor& a, const Cursor& b) {
    return a.rest.front()->key() > b.rest.front()->key();
  };
  std::ranges::make_heap(heap, later);
  while (!heap.empty()) {
    std::ranges::pop_heap(heap, later);
    auto& [run, rest] = heap.back();
    const auto comes_first = [&heap](const KeyEntry::Ptr& entry) {
      return heap.size() == 1 || entry->key() < heap.front().rest.front()->key();
    };
    if (!same_key.empty() && same_key.front()->key() != rest.front()->key()) finish_key();
    // A block that overlaps no other needs no comparisons.
    const bool is_apart = run->is_ascending && same_key.empty() && comes_first(rest.back());
    do {
      if (rest.size() > kEntriesAhead) prefetch_entry(rest[kEntriesAhead].get());
      if (!same_key.empty() && same_key.front()->key() != rest.front()->key()) finish_key();
      is_apart ? add(rest.front()) : same_key.push_back(std::move(rest.front()));
      rest = rest.subspan(1);
    } while (!rest.empty() && (is_apart || comes_first(rest.front())));
    if (rest.empty()) run->blocks.pop_front();
    if (run->blocks.empty()) {
      heap.pop_back();
      continue;
    }
    if (rest.empty()) rest = run->blocks.front();
    std::ranges::push_heap(heap, later);
  }
  finish_key();
  return tree.take();
}

}  // namespace truss::mvcc
