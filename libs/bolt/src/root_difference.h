#pragma once

#include "truss/bolt/page.h"
#include "truss/bolt/walk.h"
#include "truss/common/mapping_faults.h"

namespace truss::bolt {

/// Like View::load(), but returns false where touching the page would end the process. `file` is
/// the file that `view` maps.
inline bool load_readable(const View& view, File& file, std::uint64_t id, PageRef& out) {
  const std::uint64_t offset = id * view.page_size;
  return id < view.page_limit && is_readable(file, *view.map, view.page_size, offset) &&
         view.load(id, out) && is_readable(file, *view.map, out.bytes, offset);
}

/// Walks the pages of the tree under `id` that are not in `skipped`, the page set of another tree.
/// Calls `visit` for each such page, and `shared` for the root of each subtree that both trees
/// share. Returns false if `visit` stopped the walk by returning false, or if a page is corrupt
/// or unreadable.
template <class Visit, class Shared>
bool walk_difference(const View& view, File& file, std::uint64_t id, const PageSet& skipped,
                     const Visit& visit, const Shared& shared, int depth = 0) {
  if (skipped.contains(id)) {
    shared(id);
    return true;
  }
  PageRef page;
  if (depth > kMaxWalkDepth || !load_readable(view, file, id, page) || !visit(page)) return false;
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
    if (child != 0 && !walk_difference(view, file, child, skipped, visit, shared, depth + 1))
      return false;
  }
  return true;
}

}  // namespace truss::bolt
