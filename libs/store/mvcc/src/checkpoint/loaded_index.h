#pragma once

#include <span>
#include <vector>

#include "checkpoint/catalog.h"
#include "index/key_tree.h"
#include "truss/mvcc/store.h"

namespace truss::mvcc {

/// What load_checkpoint() has found. The store takes the keys, and the writer takes the catalog.
struct LoadedIndex {
  /// Builds the index from the selected records of all `segments`. Errors: kCorruption.
  Result<> merge(std::span<const std::unique_ptr<SegmentReader>> segments);
  bool belongs_to(const bolt::Meta& state) const {
    return state.txid == meta.txid && state.root_checksum == meta.root_checksum;
  }

  bolt::Meta meta;
  KeyTree keys;
  std::vector<LeasedKey> leases;  ///< the keys whose last record names a lease
  std::int64_t newest = 1;        ///< the highest main revision

  SegmentCatalog catalog;
  std::uint64_t undescribed_bytes = 0;  ///< of the leaves that are not in the catalog
};

}  // namespace truss::mvcc
