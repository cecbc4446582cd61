#include "top_level.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "truss/bolt/check.h"
#include "truss/bolttool/loose_leaf.h"

namespace truss::bolttool {
namespace {

bool is_etcd_root(const UntrustedPages& pages, std::uint64_t id) {
  const auto leaf = read_loosely(pages.image(), id, true);
  const auto has = [&](ByteView name) {
    return std::ranges::any_of(leaf->pairs,
                               [&](const auto& kv) { return kv.is_bucket && kv.key == name; });
  };
  return leaf && has("key") && has("members_removed");
}

/// Returns true if the leftmost leaf under page `id` starts with a bucket.
bool leads_to_buckets(const UntrustedPages& pages, std::uint64_t id) {
  bolt::PageRef page;
  bolt::KeyValue kv;
  for (int depth = 0; depth < bolt::kMaxDepth && pages.view().load(id, page); ++depth) {
    if (page.leaf) return page.count > 0 && page.pair(0, kv) && kv.is_bucket;
    id = page.child(0);
  }
  return false;
}

TopLevel guess_top_level(const UntrustedPages& pages, Subtrees& subtrees, bool metas_lost) {
  std::vector<std::pair<std::uint64_t, std::uint64_t>> found;  // (reachable elements, page ID)
  for (std::uint64_t id = bolt::kFirstDataPage; id < pages.view().page_limit; ++id)
    if (leads_to_buckets(pages, id)) found.emplace_back(subtrees.below(id).elements, id);
  std::ranges::sort(found, std::greater<>());
  int walks = metas_lost ? 8 : 0;  // limited, because each walk may read the entire file
  for (const auto& [elements, id] : found) {
    if (elements < found.front().first / 2) break;  // a nested bucket or a very old state
    if (!subtrees.below(id).intact || walks-- <= 0) continue;
    if (bolt::check_below(pages.view(), {.root = id}, id, [](const std::string&) {}) == 0)
      return {id, TopLevel::Source::kIntactTree, is_etcd_root(pages, id)};
  }
  for (const auto& [elements, id] : found)
    if (is_etcd_root(pages, id)) return {id, TopLevel::Source::kOldEtcdRoot, true};
  return {};
}

}  // namespace

Subtrees::Size Subtrees::below_element(const bolt::PageRef& page, std::uint32_t i, int depth) {
  bolt::PageRef child;
  if (!page.leaf) {
    const bool meant =
        pages_.view().load(page.child(i), child) && key_at(child, 0) == key_at(page, i);
    return meant ? below(page.child(i), depth + 1) : Size();
  }
  bolt::KeyValue kv;
  page.pair(i, kv);
  if (root_of(kv) != 0) {
    const Size inside = below(root_of(kv), depth + 1);
    return {inside.elements + 1, inside.intact};
  }
  const bool inlined = kv.is_bucket && bolt::View::load_inline(kv.value, child);
  return {inlined ? child.count + 1 : 1, true};
}

Subtrees::Size Subtrees::below(std::uint64_t id, int depth) {
  // The entry counts as not intact until it is computed, which terminates cycles.
  if (const auto [at, fresh] = known_.try_emplace(id); !fresh) return at->second;
  bolt::PageRef page;
  if (depth > bolt::kMaxWalkDepth || !pages_.load_valid(id, {}, page)) return {};
  Size sum{0, true};
  for (std::uint32_t i = 0; i < page.count; ++i) {
    const Size part = below_element(page, i, depth);
    sum = {sum.elements + part.elements, sum.intact && part.intact};
  }
  return known_[id] = sum;
}

TopLevel find_top_level(const UntrustedPages& pages, Subtrees& subtrees, bool guess) {
  const Image& image = pages.image();
  for (const int slot : {image.slot(), 1 - image.slot()}) {
    const auto& meta = image.metas()[static_cast<std::size_t>(slot)].meta;
    bolt::PageRef root;
    if (!meta ||
        (!pages.load_valid(meta->root, {}, root) && !read_loosely(image, meta->root, true)))
      continue;
    return {meta->root, slot == image.slot() ? TopLevel::Source::kNewest : TopLevel::Source::kOlder,
            is_etcd_root(pages, meta->root)};
  }
  const bool metas_lost = !image.metas()[0].meta && !image.metas()[1].meta;
  return guess ? guess_top_level(pages, subtrees, metas_lost) : TopLevel();
}

}  // namespace truss::bolttool
