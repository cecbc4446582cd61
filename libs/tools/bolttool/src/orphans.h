#pragma once

#include <map>
#include <vector>

#include "truss/bolt/walk.h"
#include "truss/bolttool/loose_leaf.h"

namespace truss::bolttool {

/// What a leaf holds. Records of etcd's revisions and leases repeat their own key, which proves
/// their bucket. Keys alone prove nothing: many programs give all buckets the same.
enum class LeafKind : std::uint8_t { kRevisions, kLeases, kBuckets, kOther };
inline bool proves_bucket(LeafKind kind) {
  return kind == LeafKind::kRevisions || kind == LeafKind::kLeases;
}
LeafKind kind_of(const LooseLeaf& leaf);
bool holds_buckets(const LooseLeaf& leaf);

/// Leaf pages that the tree doesn't reach, found by looking at every page of the file.
class Orphans {
 public:
  struct Page {
    LooseLeaf leaf;
    LeafKind kind = LeafKind::kOther;
    bool listed_free = false;  ///< by the stored freelist: an old copy, if that list is right
    bool used = false;
  };
  /// \param reached  pages of the sound part of the tree
  Orphans(const Image& image, const bolt::PageSet& reached);

  /// Takes in one more page, if it is a leaf.
  void add(const Image& image, std::uint64_t id);

  /// By the stored freelist the page is part of the newest state. False if there is no such list.
  bool in_use(const Page& page) const { return page.leaf.id < listed_below_ && !page.listed_free; }
  /// The stored freelist lists the page as free.
  bool listed_free(std::uint64_t id) const { return free_.contains(id); }
  /// True if a page of that kind that nothing lists as free lies inside: it must belong somewhere.
  bool misses(const bolt::KeyBounds& bounds, LeafKind kind) const;

  /// True if such a page begins with `key`.
  bool begins(ByteView key, const bolt::KeyBounds& bounds, LeafKind kind) const;

  /// The pages of that kind whose keys all lie inside.
  std::vector<Page*> inside(const bolt::KeyBounds& bounds, LeafKind kind);

  /// The pairs of these pages, in order; they count as used then.
  /// Where pages differ on a value: one not listed as free wins, then the later page.
  struct Gathered {
    std::vector<bolt::KeyValue> pairs;
    std::uint64_t pages = 0;
    std::uint64_t conflicts = 0;
  };
  static Gathered gather(std::vector<Page*> fitting);

  std::vector<Page>& pages() { return pages_; }

 private:
  static bool fits(const Page& page, const bolt::KeyBounds& bounds, LeafKind kind);

  bolt::PageSet free_;
  std::uint64_t listed_below_ = 0;  ///< the high-water mark, if a freelist could be read
  std::vector<Page> pages_;
};

}  // namespace truss::bolttool
