#include "adoption.h"

#include <algorithm>

#include "page_checksum.h"
#include "tx_impl.h"

// Adoption adds checksums to a tree that has none, such as one that etcd wrote. A page's checksum
// is stored in its parent, so every page that refers to other pages is loaded into memory, and the
// commit rewrites it. The other leaves are read once for their checksums, and stay where they are.
namespace truss::bolt {
namespace {

/// Also returns true for a malformed leaf.
bool holds_buckets(const PageRef& leaf) {
  for (std::uint32_t i = 0; i < leaf.count; ++i) {
    if (KeyValue pair; !leaf.pair(i, pair) || pair.is_bucket) return true;
  }
  return false;
}

class Adoption {
 public:
  Result<> bucket(Bucket::Impl& tree, int depth) {
    if (tree.root == 0 && tree.root_node == nullptr) return {};  // inline in its parent's page
    TRUSS_ASSIGN(Node * root, tree.root_in_memory());
    // A full branch page has to be split to make room for its checksum table.
    if (!root->leaf) tree.fill = std::max(tree.fill, 0.9);
    return node(tree, *root, depth);
  }

 private:
  Result<> node(Bucket::Impl& tree, Node& parent, int depth) {
    if (depth > kMaxWalkDepth) return Unexpected(tree.too_deep());
    for (std::uint32_t i = 0; i < parent.count; ++i) {
      if (!parent.leaf) {
        TRUSS_TRY(child(tree, parent, i, depth + 1));
      } else if (parent.items[i].is_bucket()) {
        TRUSS_ASSIGN(Bucket::Impl * inner, tree.open(parent.items[i].key()));
        if (inner != nullptr) TRUSS_TRY(bucket(*inner, depth + 1));
      }
    }
    return {};
  }

  Result<> child(Bucket::Impl& tree, Node& branch, std::uint32_t i, int depth) {
    Item& item = branch.items[i];
    if (!item.has_node()) {
      if (++pages_ > tree.tx.view.page_limit) return Unexpected(tree.too_many_leaves());
      PageRef page;
      if (!tree.tx.view.load(item.page(), std::nullopt, page)) {
        return Unexpected(tree.tx.corrupt_page(item.page()));
      }
      if (tree.tx.view.low_memory && pages_ % kPagesBetweenDrops == 0)
        tree.tx.view.map->drop_resident();
      if (page.leaf && !holds_buckets(page)) {
        item = Item::page(item.key(), item.page(), checksum_of(page));
        return {};
      }
    }
    TRUSS_ASSIGN(Node * loaded, tree.child_in_memory(branch, i));
    return node(tree, *loaded, depth);
  }

  /// With `low_memory`, the mapped pages are released at this interval.
  static constexpr std::uint64_t kPagesBetweenDrops = 512;
  std::uint64_t pages_ = 0;
};

}  // namespace

Result<> adopt(Bucket::Impl& top) { return Adoption().bucket(top, 0); }

}  // namespace truss::bolt
