#pragma once

#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "orphans.h"
#include "tree_marks.h"

namespace truss::bolttool {

/// Proves that unreachable pages belong in a gap of a bucket, for pages whose contents do not
/// identify their bucket (see LeafKind). Each method returns no pairs if it finds no proof.
class GapProofs {
 public:
  GapProofs(const UntrustedPages& pages, const TreeMarks& marks, Orphans& orphans);

  /// Returns the pairs of the orphan pages that fit `gap` and no other bucket's gap. Only pages
  /// that are in use according to the stored freelist qualify, because each of them must belong
  /// below some broken link.
  Orphans::Gathered by_elimination(const TreeMarks::Link& gap);

  /// Returns the pairs within `bounds` that the bucket at path `names` holds in the older meta
  /// page's state.
  Orphans::Gathered by_older_state(const std::vector<ByteView>& names,
                                   const bolt::KeyBounds& bounds);

 private:
  /// The state of a search for the leaves of an older bucket that overlap a key range.
  struct Search {
    bolt::KeyBounds range;
    std::vector<bolt::PageRef> leaves{};
    std::set<std::uint64_t> seen{};
  };
  void find_leaves(std::uint64_t id, const TreeMarks::Link& link, Search& search) const;
  std::optional<bolt::KeyValue> find_element(std::uint64_t root, ByteView name) const;
  std::vector<bolt::PageRef> older_leaves(const std::vector<ByteView>& names,
                                          const bolt::KeyBounds& bounds);
  bool is_copy_from_elsewhere(const bolt::PageRef& leaf);

  const UntrustedPages& pages_;
  const TreeMarks& marks_;
  Orphans& orphans_;
  bool buckets_lost_;  ///< true if entire buckets may be unreachable; their pages could fit any gap
  /// The first and last pair of each reachable leaf. Computed on first use.
  std::optional<std::set<std::pair<ByteView, ByteView>>> ends_;
};

}  // namespace truss::bolttool
