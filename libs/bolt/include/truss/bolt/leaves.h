#pragma once

#include <cstdint>
#include <span>

#include "truss/bolt/bolt.h"

namespace truss::bolt {

/// Receives the leaves of a bucket in key order, and may know some of them already.
class LeafReader {
 public:
  virtual ~LeafReader() = default;
  /// Returns true if the reader knows the contents of leaf `id` and has taken them. The page is
  /// then not read.
  [[nodiscard]] virtual Result<bool> known(std::uint64_t id) = 0;
  /// Takes a pair of a leaf that is not known. The views live as long as the transaction.
  [[nodiscard]] virtual Result<> pair(const KeyValue& pair) = 0;
  /// Is called after the last pair of a part, on the same thread.
  virtual void finish() {}
};

/// Shows the whole bucket to `reader`, without reading the pages that it knows.
/// Errors: kCorruption; kFailedPrecondition in a write transaction; those of the reader.
[[nodiscard]] Result<> read_leaves(const Bucket& bucket, LeafReader& reader);
/// Gives each reader its own part of the bucket and its own thread. The first reader gets the first
/// keys, or all of a small bucket. LeafReader::known() is not called. Errors: as for one reader.
[[nodiscard]] Result<> read_leaves(const Bucket& bucket, std::span<LeafReader* const> readers);

}  // namespace truss::bolt
