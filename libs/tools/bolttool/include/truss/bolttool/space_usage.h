#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "truss/bolttool/census.h"

namespace truss::bolttool {

/// Sums over the tree.
struct TreeTotals {
  std::uint64_t pairs = 0, leaf = 0, branch = 0, overflow = 0, leaf_used = 0, branch_used = 0;
  std::uint64_t inlined = 0, inline_bytes = 0, buckets = 0;
  int levels = 0;

  explicit TreeTotals(const Census& census) : buckets(census.buckets.size() - 1) {
    for (const BucketUse& use : census.buckets) {
      pairs += use.pairs;
      leaf += use.leaf_pages;
      branch += use.branch_pages;
      overflow += use.overflow_pages;
      leaf_used += use.leaf_used;
      branch_used += use.branch_used;
      inlined += use.root == 0 ? 1U : 0U;
      inline_bytes += use.inline_bytes;
      levels = std::max(levels, use.levels);
    }
  }
};

/// Bytes of elements with key and value.
struct Weight {
  std::uint64_t live = 0;     ///< newest revisions of keys that are there
  std::uint64_t history = 0;  ///< older revisions, and all of deleted keys
  std::uint64_t vacant = 0;   ///< of pages that hold nothing
  std::uint64_t keys = 0;     ///< that are there
  std::uint64_t revisions = 0;

  std::uint64_t total() const { return live + history + vacant; }
  void add(const Weight& other) {
    live += other.live;
    history += other.history;
    vacant += other.vacant;
    keys += other.keys;
    revisions += other.revisions;
  }
};

struct UsageRow {
  std::string name;
  Weight weight;
};

struct UsageOptions {
  std::string by = "prefix";  ///< `bucket` or, for etcd's database, `prefix`, `age` or `versions`
  std::uint64_t rows = 20;
  std::uint64_t depth = 1;
};

/// Assigns every byte of the file to exactly one row. Errors: kCorruption, kNotFound.
Result<std::vector<UsageRow>> space_usage(const Image& image, const Census& census,
                                          const UsageOptions& options);

}  // namespace truss::bolttool
