#include "top_level.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "truss/bolt/check.h"
#include "truss/bolttool/loose_leaf.h"
#include "truss/schema/buckets.h"
#include "truss/schema/revision.h"

// find_top_level() takes the first root that is available:
// 1. the root of the newest meta page, or else that of the older one;
// 2. if both meta pages are lost, the most likely intact tree in the file;
// 3. the largest tree that has etcd's top-level buckets, even if it is not intact.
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

bolt::KeyValue pair_named(const bolt::PageRef& leaf, ByteView name) {
  bolt::KeyValue kv;
  for (std::uint32_t i = 0; i < leaf.count; ++i)
    if (leaf.pair(i, kv) && kv.key == name) return kv;
  return {};
}

bool load_last_leaf(const UntrustedPages& pages, const bolt::KeyValue& bucket,
                    bolt::PageRef& page) {
  std::uint64_t id = root_of(bucket);
  if (id == 0) return bucket.is_bucket && bolt::View::load_inline(bucket.value, page);
  for (int depth = 0; depth < bolt::kMaxDepth && pages.load_valid(id, {}, page); ++depth) {
    if (page.leaf) return true;
    id = page.child(page.count - 1);
  }
  return false;
}

/// The progress of one state of an etcd database. The fields are the stored big-endian bytes, so
/// they compare like numbers.
struct EtcdPosition {
  ByteView compacted{};
  ByteView revision{};
  ByteView index{};  ///< compared last, because a restore resets the consistent index

  auto order() const { return std::tie(compacted, revision, index); }
};

/// Returns nullopt unless the page is an etcd root whose bucket `key` still leads to revisions.
std::optional<EtcdPosition> etcd_position(const UntrustedPages& pages, std::uint64_t id) {
  bolt::PageRef root, keys, meta;
  if (!is_etcd_root(pages, id) || !pages.load_valid(id, {}, root) || !root.leaf ||
      !load_last_leaf(pages, pair_named(root, "key"), keys) ||
      !load_last_leaf(pages, pair_named(root, "meta"), meta))
    return std::nullopt;
  const ByteView last = keys.count > 0 ? key_at(keys, keys.count - 1) : ByteView();
  if (keys.count > 0 && !schema::decode_revision(last)) return std::nullopt;
  return EtcdPosition{pair_named(meta, schema::kFinishedCompactKey).value, last,
                      pair_named(meta, schema::kConsistentIndexKey).value};
}

/// The number of reachable elements and the ID of each page that leads to buckets, largest first.
using RootCandidates = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

/// Returns the intact trees that may be the last state, the most likely one first. That is the
/// largest one, except in etcd's database, which shrinks at a compaction and records its position.
std::vector<std::uint64_t> likely_roots(const UntrustedPages& pages, Subtrees& subtrees,
                                        const RootCandidates& found) {
  std::vector<std::pair<EtcdPosition, std::uint64_t>> ranked;
  std::optional<ByteView> compacted;  // the compacted revision of the largest etcd tree
  for (const auto& [elements, id] : found) {
    const auto position = etcd_position(pages, id);
    if (!position && is_etcd_root(pages, id)) continue;  // Its pages have been reused.
    if (position && !compacted) compacted = position->compacted;
    // Unless a compaction explains its size, a much smaller tree is a nested bucket or a very old
    // state.
    const bool shrunk = position && position->compacted > *compacted;
    if (subtrees.below(id).intact && (shrunk || elements >= found.front().first / 2))
      ranked.emplace_back(position.value_or(EtcdPosition()), id);
  }
  std::stable_sort(ranked.begin(), ranked.end(),
                   [](const auto& a, const auto& b) { return a.first.order() > b.first.order(); });
  constexpr std::size_t kMaxRoots = 8;  // Checking one may read the entire file.
  std::vector<std::uint64_t> out(std::min(ranked.size(), kMaxRoots));
  for (std::size_t i = 0; i < out.size(); ++i) out[i] = ranked[i].second;
  return out;
}

TopLevel guess_top_level(const UntrustedPages& pages, Subtrees& subtrees, bool metas_lost) {
  RootCandidates found;
  for (std::uint64_t id = bolt::kFirstDataPage; id < pages.view().page_limit; ++id)
    if (leads_to_buckets(pages, id)) found.emplace_back(subtrees.below(id).elements, id);
  std::ranges::sort(found, std::greater<>());
  for (const std::uint64_t id :
       likely_roots(pages, subtrees, metas_lost ? found : RootCandidates())) {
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
    // The link is intact only if the child starts with the key that the branch records.
    const bool link_intact =
        pages_.view().load(page.child(i), child) && key_at(child, 0) == key_at(page, i);
    return link_intact ? below(page.child(i), depth + 1) : Size();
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
