#include "truss/bolttool/page_place.h"

#include "truss/bolttool/page_header.h"

namespace truss::bolttool {
namespace {

constexpr int kMaxSearchedBuckets = 100;  // with more buckets, a census is as fast as a search

/// Returns true if a search for `key` that starts at page `root` visits page `id`.
bool leads_to(const bolt::View& view, std::uint64_t root, ByteView key, std::uint64_t id) {
  for (int depth = 0; depth < bolt::kMaxDepth; ++depth) {
    if (root == id) return true;
    bolt::PageRef page;
    std::uint32_t next = 0;
    if (!view.load(root, page) || page.leaf || !page.child_index(key, next)) return false;
    root = page.child(next);
  }
  return false;
}

/// Searches the root bucket and the top-level buckets for page `id`. Returns nullopt if the search
/// does not reach it.
std::optional<PagePlace> find_place(const Image& image, std::uint64_t id) {
  bolt::PageRef page;
  ByteView key;
  if (!image.view().load(id, page) || page.count == 0 || !page.key(0, key)) return std::nullopt;
  const std::string use = use_name(page.leaf ? PageUse::kLeaf : PageUse::kBranch);
  const std::uint64_t root = image.meta().root;
  if (leads_to(image.view(), root, key, id)) return PagePlace{use};
  std::optional<PagePlace> out;
  int buckets = 0;
  const auto look = [&](const bolt::KeyValue& kv) {
    const auto bucket = kv.is_bucket ? as_bucket(image, kv) : Result<FoundBucket>();
    if (bucket && bucket->root != 0 && leads_to(image.view(), bucket->root, key, id))
      out = PagePlace{use, {kv.key}};
    return !out && ++buckets < kMaxSearchedBuckets;
  };
  const auto walked = for_each_pair(image, {root, 0, {}}, false, look);
  return walked ? out : std::nullopt;
}

}  // namespace

const Census& Places::census() {
  if (!census_) census_ = count_();
  return *census_;
}

PagePlace Places::of(std::uint64_t id) {
  if (auto found = census_ ? std::nullopt : find_place(image_, id)) return *std::move(found);
  const Census& all = census();
  if (id >= all.pages.size()) return {};
  PagePlace out{use_name(all.pages[id])};
  if (in_tree(all.pages[id])) out.path = all.buckets[all.owner[id]].path;
  return out;
}

}  // namespace truss::bolttool
