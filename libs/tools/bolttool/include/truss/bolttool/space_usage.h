#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/census.h"

namespace truss::bolttool {

/// The sums of the page and element counts of all buckets.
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

/// The size of a group of records. `live`, `history` and `vacant` are bytes in the file, including
/// keys and values. `keys` and `revisions` are counts.
struct Weight {
  std::uint64_t live = 0;     ///< the newest revisions of existing keys
  std::uint64_t history = 0;  ///< older revisions, and all revisions of deleted keys
  std::uint64_t vacant = 0;   ///< pages that hold no data
  std::uint64_t keys = 0;     ///< the number of existing keys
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
  bool is_data = true;  ///< false for free pages and the file's other overhead
};

struct UsageOptions {
  /// `bucket` or, for etcd's database, `prefix`, `key`, `lease`, `age` or `versions`
  std::string by = "prefix";
  std::uint64_t rows = 20;
  /// The number of path segments of a prefix. Without it, only a dominant prefix is subdivided.
  std::optional<std::uint64_t> depth = 1;
};

/// The parts of an etcd database. The sizes add up to the size of the file.
struct SpaceTotals {
  Weight keys;
  std::uint64_t free = 0;                 ///< free and lost pages
  std::uint64_t preallocated = 0;         ///< past the high-water mark
  std::uint64_t overhead = 0;             ///< all other bytes
  std::uint64_t leases = 0;               ///< the number of leases that have not ended
  std::uint64_t leases_without_keys = 0;  ///< the number of those that no live key is attached to
  std::uint64_t undecodable = 0;          ///< the number of records, which count as overhead
};

/// One record of etcd's bucket `key`. Its views point into the image.
struct StoredRevision {
  std::int64_t revision = 0;
  ByteView key;
  std::int64_t lease = 0;
  bool live = false;        ///< it is the newest revision of a key that exists
  ByteView stored;          ///< the record's key and value in the file
  std::uint64_t bytes = 0;  ///< including the header of the element
};

/// Visits every decodable revision, from the newest to the oldest. Errors: kCorruption, kNotFound.
Result<> for_each_revision(const Image& image, const Census& census,
                           const std::function<void(const StoredRevision&)>& visit);

/// Describes what uses the space in a file. It holds about 60 bytes for each key, and borrows the
/// image and the census.
class SpaceUsage {
 public:
  /// With `etcd`, reads every revision once. Errors: kCorruption, kNotFound.
  static Result<SpaceUsage> read(const Image& image, const Census& census, bool etcd);
  SpaceUsage(SpaceUsage&&) noexcept;
  ~SpaceUsage();

  /// Assigns every byte of the file to exactly one row.
  std::vector<UsageRow> rows(const UsageOptions& options) const;
  SpaceTotals totals() const;
  bool has_leases() const;

 private:
  struct Impl;
  explicit SpaceUsage(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::bolttool
