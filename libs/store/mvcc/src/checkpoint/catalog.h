#pragma once

#include <absl/container/flat_hash_map.h>

#include <map>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "checkpoint/segment.h"

namespace truss::mvcc {

/// Returns the numbers of the segment files in `dir`, in descending order. Errors: I/O.
Result<std::vector<std::uint64_t>> list_checkpoint_segments(FileSystem& fs, const std::string& dir);
std::string checkpoint_segment_path(const std::string& dir, std::uint64_t number);

/// The checkpoint is a saved copy of the key index. It consists of segment files. Each segment
/// describes some leaf pages of the bucket `key`, by storing their records without the values. The
/// catalog knows which segment describes which leaf, and how much of each segment the database's
/// tree still uses.
class SegmentCatalog {
 public:
  struct Place {
    std::uint32_t segment = 0;
    std::uint32_t leaf = 0;   ///< position among the segment's leaves
    std::uint32_t pages = 0;  ///< size of the leaf, including overflow pages
  };

  /// Adds a segment, whose leaves count as used. A leaf that is already known keeps its place.
  void add(std::uint64_t segment, std::uint64_t file_bytes, std::span<const SegmentLeaf> leaves);
  bool empty() const { return segments_.empty(); }
  bool contains(std::uint64_t segment) const { return segments_.contains(segment); }
  /// Returns the total size of the segment files.
  std::uint64_t file_bytes() const;

  /// Makes all leaves count as unused, until use() finds them in a walk of the tree.
  void begin_walk();
  /// Counts the leaf as used, and returns its place, or null if no segment describes it.
  const Place* use(const bolt::LeafName& name);
  /// After a complete walk, forgets the segments that are mostly unused, and the small ones if
  /// there are many. Returns how many pages of the forgotten leaves the tree still uses.
  std::uint64_t prune();

 private:
  struct Usage {
    std::uint64_t file_bytes = 0;
    std::uint64_t pages = 0;
    std::uint64_t used_pages = 0;
  };
  using Key = std::tuple<std::uint64_t, std::uint32_t, std::uint32_t>;
  static Key key_of(const bolt::LeafName& name) {
    return {name.page, name.checksum, name.key_checksum};
  }

  std::map<std::uint64_t, Usage> segments_;
  absl::flat_hash_map<Key, Place> leaves_;
};

}  // namespace truss::mvcc
