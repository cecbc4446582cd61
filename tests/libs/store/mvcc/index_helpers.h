#pragma once

#include <string>
#include <vector>

#include "index/key_index.h"

namespace truss::mvcc {

inline void delete_from(KeyIndex& index, ByteView key, Revision revision) {
  KeyEntry* entry = nullptr;
  index.find_all({&key, 1}, {&entry, 1});
  index.tombstone({&entry, 1}, revision);
}

/// Runs a scan to its end in slices of `slice` entries, and returns the live keys that it yields.
inline std::vector<std::string> scan_keys(const KeyIndex& index, IndexScan& scan,
                                          std::size_t slice) {
  std::vector<std::string> keys;
  KeyTree::Entries entries;
  while (!scan.done) {
    index.next(scan, slice, entries);
    for (const KeyEntry* entry : entries) {
      if (entry->live_at(scan.at) != nullptr) keys.emplace_back(entry->key());
    }
  }
  return keys;
}

}  // namespace truss::mvcc
