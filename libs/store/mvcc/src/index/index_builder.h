#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "index/key_tree.h"
#include "index/received_index_impl.h"
#include "truss/mvcc/store.h"

namespace truss::mvcc {

/// Builds the key index from records that several threads add in any order.
///
/// The threads find a key's entry in a shared hash table. In addition to the entries, the builder
/// needs up to 40 bytes for each key and one batch of records for each thread. Neither amount
/// depends on the number of versions.
///
/// A record that begins a key's history has nothing to find. While nearly all records are of that
/// kind, their entries stay out of the table, and take() merges the few keys that got several
/// entries. The result is therefore correct whatever the records' versions claim.
class IndexBuilder {
  /// The entries that one batch has created. An entry is null once it has been merged into another.
  using Block = std::vector<KeyEntry::Ptr>;
  struct Run {
    /// Call it for each entry that is appended.
    void note_key(ByteView key) {
      is_ascending = is_ascending && last_key < key;
      last_key = key;
    }
    /// Sorts the entries by key, and removes null entries and empty blocks.
    void sort();

    std::deque<Block> blocks;
    ByteView last_key;
    bool is_ascending = true;  ///< each key came after the one before it, so none is repeated
  };

 public:
  /// Takes the records of one thread. The alignment keeps the threads on separate cache lines.
  class alignas(64) Part {
   public:
    explicit Part(IndexBuilder& builder) : builder_(builder) {}
    /// The record's key must stay valid until finish(). Each record needs a revision of its own.
    void add(const RecordFacts& record);
    /// Call it after the last record.
    void finish() { flush(); }

   private:
    friend class IndexBuilder;
    void flush();
    void defer_first_records();
    void look_up_records();

    IndexBuilder& builder_;
    std::vector<RecordFacts> batch_;
    Run deferred_;   ///< the entries that were created without a lookup
    Run looked_up_;  ///< the entries of the keys that this part did not find in the table
    bool has_records_ = false;
  };

  /// `compacted` is the revision of the last finished compaction.
  explicit IndexBuilder(std::int64_t compacted);
  ~IndexBuilder();

  /// Returns a new part, which lives as long as the builder.
  Part& add_part() { return parts_.emplace_back(*this); }
  /// Returns all keys, and appends those that have a lease to `leases`, in key order. Call it once,
  /// after all parts have finished.
  KeyTree take(std::vector<LeasedKey>& leases);

 private:
  struct Shard;

  bool begins_history(const RecordFacts& record) const;
  /// Counts the records, and returns whether entries may still stay out of the table.
  bool may_defer(const std::vector<RecordFacts>& batch);
  void look_up_deferred();
  /// Calls visit(shard, i, hash) for each key_at(i) of a batch, under the lock of the key's shard.
  template <class KeyAt, class Visit>
  void visit_shards(std::size_t count, KeyAt key_at, Visit visit);
  void sort();
  /// Leaves one entry with all changes of `entries`, which have the same key.
  void merge(Block& entries);
  std::int64_t lease_of(const KeyEntry& entry) const;

  const std::int64_t compacted_;
  std::vector<Shard> shards_;
  std::deque<Part> parts_;

  std::mutex mutex_;                     // guards the rest
  std::vector<Block*> deferred_blocks_;  // not in the table; each entry has one change
  std::size_t first_bytes_ = 0;          // an entry's size for each record that begins a history
  std::size_t later_bytes_ = 0;          // the same for the other records
};

}  // namespace truss::mvcc
