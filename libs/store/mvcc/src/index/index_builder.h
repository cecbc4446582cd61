#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "index/key_tree.h"
#include "index/received_index_impl.h"
#include "truss/mvcc/store.h"

namespace truss::mvcc {

/// Builds the key index from records that several threads add in any order.
///
/// The threads find a key's entry in a shared hash table, so each key is allocated once. In
/// addition to the entries, the builder needs 24 to 48 bytes for each key and one batch of records
/// for each thread. Neither amount depends on the number of versions.
class IndexBuilder {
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

    IndexBuilder& builder_;
    std::vector<RecordFacts> batch_;
    std::vector<std::size_t> hashes_;     ///< of the keys in `batch_`
    std::vector<KeyEntry::Ptr> entries_;  ///< of the keys that this part has seen first
    bool is_sorted_ = true;               ///< `entries_` is in key order
    bool has_records_ = false;
  };

  IndexBuilder();
  ~IndexBuilder();

  /// Returns a new part, which lives as long as the builder.
  Part& add_part() { return parts_.emplace_back(*this); }
  /// Returns all keys, and appends those that have a lease to `leases`, in key order. Call it once,
  /// after all parts have finished.
  KeyTree take(std::vector<LeasedKey>& leases);

 private:
  struct Shard;

  void sort();
  std::int64_t lease_of(const KeyEntry& entry) const;

  std::vector<Shard> shards_;
  std::deque<Part> parts_;
};

}  // namespace truss::mvcc
