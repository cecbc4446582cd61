#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "truss/snaptool/records.h"

namespace truss::snaptool {

/// Finds the newest record of each live key, in key order. It copies no key or value, and takes 32
/// bytes for each record that it keeps. If another process overwrites the records meanwhile, the
/// result is meaningless, but every access stays within their bytes. *Thread:* one.
class NewestRecords {
 public:
  /// Replaced records are dropped when there are `batch` of them and they are half of all records.
  explicit NewestRecords(std::size_t batch = 1 << 17) : batch_(batch) {}

  /// Adds the next record in revision order, whose value follows its revision in memory, as in a
  /// bolt page, and outlives this object. `key` lies within that value. `replaces` tells whether
  /// the key probably has an older record, and affects only time and memory.
  void add(const Record& record, ByteView key, bool replaces);
  /// Sorts the records, and drops the replaced ones and the tombstones.
  void sort();

  std::size_t size() const { return entries_.size(); }
  /// Returns a record after sort(), and prefetches the following ones. *Errors:* kCorruption.
  Result<Record> at(std::size_t position) const;

 private:
  struct Entry {
    ByteView revision() const;
    ByteView key() const { return {value + key_offset, key_size}; }

    const char* value;
    std::uint64_t digit;  ///< the key's hash, or during a sort a part of the key
    std::uint32_t value_size;
    std::uint32_t key_offset;
    std::uint32_t key_size;
    bool tombstone;
  };
  /// Adjacent entries whose keys share their first `depth` bytes.
  struct Group {
    Entry* begin;
    Entry* end;
    std::size_t depth;
    bool same_key;
  };

  bool overwrite_recent(const Entry& entry);
  static std::size_t shared_bytes(const Group& group);
  static void split(const Group& group, std::vector<Group>& pending);

  const std::size_t batch_;
  std::size_t replaced_ = 0;
  std::vector<Entry> entries_;
  std::array<std::size_t, 4096> recent_{};  ///< positions in `entries_`, by hash
};

}  // namespace truss::snaptool
