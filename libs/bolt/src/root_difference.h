#pragma once

#include "truss/bolt/page.h"
#include "truss/bolt/walk.h"

namespace truss::bolt {

/// Walks the pages of the tree under `id` that are not in `skipped`, the page set of another tree.
/// Calls `visit` for each such page, and `shared` for the root of each subtree that both trees
/// share. Returns false if `visit` stopped the walk by returning false, or if a page is corrupt.
template <class Visit, class Shared>
bool walk_difference(const View& view, std::uint64_t id, const PageSet& skipped, const Visit& visit,
                     const Shared& shared, int depth = 0) {
  if (skipped.contains(id)) {
    shared(id);
    return true;
  }
  PageRef page;
  if (depth > kMaxWalkDepth || !view.load(id, page) || !visit(page)) return false;
  for (std::uint32_t i = 0; i < page.count; ++i) {
    std::uint64_t child = 0;
    if (KeyValue pair; !page.leaf) {
      child = page.child(i);
    } else if (!page.pair(i, pair)) {
      return false;
    } else if (pair.is_bucket && pair.value.size() >= kBucketHeaderBytes) {
      child = load_le<std::uint64_t>(pair.value.data());
    }
    // A child ID of 0 means that the element is a plain value or an inline bucket.
    if (child != 0 && !walk_difference(view, child, skipped, visit, shared, depth + 1))
      return false;
  }
  return true;
}

}  // namespace truss::bolt
