#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "index/key_entry.h"

namespace truss::mvcc {

/// The keys that a part of the records is about, in order, each once, with its history there. Runs
/// of parts that follow each other can be merged into one.
class KeyRun {
 public:
  struct Item {
    KeyEntry::Ptr entry;
    std::int64_t lease = 0;  ///< that its last record names
    std::uint64_t head = 0;  ///< eight bytes of the key, while sorting
  };
  /// In order, and one after the other; none is empty.
  using Blocks = std::vector<std::vector<Item>>;

  KeyRun() = default;
  /// `items` have one change each, in the order of their revisions.
  explicit KeyRun(std::vector<Item> items);
  /// `newer` comes from the records after those of `older`. Moves no item if its keys do, too.
  static KeyRun merge(KeyRun older, KeyRun newer);

  std::size_t size() const { return size_; }
  Blocks take() { return std::move(blocks_); }

 private:
  static void sort(std::span<Item> items, std::size_t from);

  Blocks blocks_;
  std::size_t size_ = 0;
};

/// Collects runs of parts that follow each other, and merges those of like size, so that few are
/// left and no key is moved often.
class KeyRuns {
 public:
  void add(KeyRun run);
  void add(KeyRuns runs);
  /// All in one.
  KeyRun take();

 private:
  void merge_last();
  std::vector<KeyRun> runs_;
};

}  // namespace truss::mvcc
