#pragma once

#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "orphans.h"
#include "tree_marks.h"

namespace truss::bolttool {

/// The ways to prove that a page which the tree doesn't reach belongs into a gap of some bucket,
/// where what it holds doesn't tell (LeafKind). Each gives no pairs if it proves nothing.
class GapProofs {
 public:
  GapProofs(const DoubtedPages& pages, const TreeMarks& marks, Orphans& orphans);

  /// Pages that the stored freelist has in use lie below some break of the tree: these fit no
  /// other.
  Orphans::Gathered by_elimination(const TreeMarks::Link& gap);

  /// What the state of the other meta page has inside `bounds` in the bucket of these names.
  Orphans::Gathered by_older_state(const std::vector<ByteView>& names,
                                   const bolt::KeyBounds& bounds);

 private:
  /// What an older bucket has of a range of keys.
  struct Search {
    bolt::KeyBounds wanted;
    std::vector<bolt::PageRef> leaves{};
    std::set<std::uint64_t> seen{};
  };
  void find_leaves(std::uint64_t id, const TreeMarks::Link& link, Search& search) const;
  std::optional<bolt::KeyValue> find_element(std::uint64_t root, ByteView name) const;
  std::vector<bolt::PageRef> older_leaves(const std::vector<ByteView>& names,
                                          const bolt::KeyBounds& bounds);
  bool is_copy_from_elsewhere(const bolt::PageRef& leaf);

  const DoubtedPages& pages_;
  const TreeMarks& marks_;
  Orphans& orphans_;
  bool buckets_lost_;  ///< whole buckets may be out of reach, whose pages could fit anywhere
  /// The first and the last pair of each leaf that the tree reaches; read when first needed.
  std::optional<std::set<std::pair<ByteView, ByteView>>> ends_;
};

}  // namespace truss::bolttool
