#pragma once

#include "truss/bolt/tree_walk.h"
#include "truss/common/mapping_faults.h"

namespace truss::bolt {

/// Walks the pages of the tree under `id` that are not in `skipped`, the page set of another tree.
/// Calls `visit` for each such page, and `shared` for the root of each subtree that both trees
/// share. Returns false if `visit` stopped the walk by returning false, or if a page is corrupt
/// or unreadable.
inline bool walk_difference(const View& view, File& file, std::uint64_t id, const PageSet& skipped,
                            const std::function<bool(const PageRef&)>& visit,
                            const std::function<void(std::uint64_t)>& shared) {
  struct Difference : TreeWalk<Difference> {
    File& mapped;
    const PageSet& other;
    const std::function<bool(const PageRef&)>& on_page;
    const std::function<void(std::uint64_t)>& on_shared;

    /// Touching an unreadable part of the mapping would end the process.
    bool can_read(const Subtree& at, std::uint64_t bytes) const {
      return at.root < view_.page_limit &&
             is_readable(mapped, *view_.map, bytes, at.root * view_.page_size);
    }
    void visit_subtree(const Subtree& at) {
      if (other.contains(at.root)) return on_shared(at.root);
      can_read(at, view_.page_size) ? TreeWalk::visit_subtree(at) : stop();
    }
    void visit_page(const PageRef& page, const Subtree& at) {
      can_read(at, page.bytes) && on_page(page) ? TreeWalk::visit_page(page, at) : stop();
    }
  } walk{{view, nullptr, nullptr}, file, skipped, visit, shared};
  walk.visit_subtree({id, {}});
  return !walk.stopped();
}

}  // namespace truss::bolt
