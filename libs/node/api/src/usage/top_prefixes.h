#pragma once

#include <cstddef>
#include <vector>

#include "truss/api/usage.h"
#include "truss/common/bytes.h"
#include "usage/top_usage.h"

namespace truss::api {

/// Keeps the usage of the heaviest key prefixes in bounded memory. The usage of a prefix that does
/// not fit moves to its parent, so that many light prefixes such as `/sessions/ID/` add up to a
/// heavy `/sessions/`. No usage is counted twice. Thread: one at a time.
class TopPrefixes {
 public:
  /// Keeps `capacity` prefixes, which is at least 8, and a quarter as many parents.
  explicit TopPrefixes(std::size_t capacity) : prefixes_(capacity), parents_(capacity / 4) {}

  /// `prefix` is a result of usage_prefix().
  void add(ByteView prefix, const Usage& usage);
  void merge(const TopPrefixes& other);
  void clear();

  /// Returns the prefixes and the parents by descending load.
  std::vector<PrefixUsage> all() const;

 private:
  TopUsage prefixes_;
  TopUsage parents_;  // has the usage that was evicted from `prefixes_`
};

}  // namespace truss::api
