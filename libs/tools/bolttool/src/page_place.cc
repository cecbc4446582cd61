#include "truss/bolttool/page_place.h"

#include <algorithm>

#include "truss/bolttool/page_header.h"

namespace truss::bolttool {
namespace {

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
/// does not reach it. The buckets are searched only if the top level is a single page.
std::optional<PagePlace> find_place(const Image& image, std::uint64_t id) {
  if (id < std::min(bolt::kFirstDataPage, image.view().page_limit))
    return PagePlace{use_name(PageUse::kMeta)};
  bolt::PageRef page;
  ByteView key;
  if (!image.view().load(id, page) || page.count == 0 || !page.key(0, key)) return std::nullopt;
  const std::string use = use_name(page.leaf ? PageUse::kLeaf : PageUse::kBranch);
  const std::uint64_t root = image.meta().root;
  if (leads_to(image.view(), root, key, id)) return PagePlace{use};
  bolt::PageRef top;
  if (!image.view().load(root, top) || !top.leaf) return std::nullopt;
  bolt::KeyValue kv;
  for (std::uint32_t i = 0; i < top.count && top.pair(i, kv); ++i) {
    if (!kv.is_bucket || kv.value.size() < bolt::kBucketHeaderBytes) continue;
    if (leads_to(image.view(), load_le<std::uint64_t>(kv.value.data()), key, id))
      return PagePlace{use, {kv.key}};
  }
  return std::nullopt;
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
