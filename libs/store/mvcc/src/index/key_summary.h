#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "index/key_entry.h"

namespace truss::mvcc {

/// What the key tree knows about a set of keys without visiting them. Each key counts with the size
/// of its largest record, so the byte counts are upper bounds at every revision.
struct KeySummary {
  static KeySummary of(const KeyEntry& entry) {
    const bool live = entry.live();
    const std::uint64_t bytes = entry.largest().bytes();
    return {.entries = 1,
            .live = live ? 1U : 0U,
            .bytes = bytes,
            .live_bytes = live ? bytes : 0,
            .same_keys_since = entry.same_keys_since(),
            .longest_key = static_cast<std::uint32_t>(entry.key().size()),
            .largest = entry.largest()};
  }

  void add(const KeySummary& other) {
    entries += other.entries;
    live += other.live;
    bytes += other.bytes;
    live_bytes += other.live_bytes;
    same_keys_since = std::max(same_keys_since, other.same_keys_since);
    longest_key = std::max(longest_key, other.longest_key);
    largest = std::max(largest, other.largest);
  }
  /// The maxima stay as they are.
  void subtract(const KeySummary& part) {
    entries -= part.entries;
    live -= part.live;
    bytes -= part.bytes;
    live_bytes -= part.live_bytes;
  }

  std::size_t entries = 0;  ///< including deleted keys that still have a history
  std::size_t live = 0;
  std::uint64_t bytes = 0;
  std::uint64_t live_bytes = 0;
  std::int64_t same_keys_since = 0;  ///< No key was created or deleted after this revision.
  std::uint32_t longest_key = 0;
  SizeClass largest{};
};

}  // namespace truss::mvcc
