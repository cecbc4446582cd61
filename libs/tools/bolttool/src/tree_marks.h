#pragma once

#include <map>
#include <set>
#include <vector>

#include "untrusted_pages.h"

namespace truss::bolttool {

/// Identifies a bucket by the address of its name in the memory-mapped file. Null is the root
/// bucket.
using BucketMark = const char*;

/// The first pass of a salvage: records which pages are reachable and which links are broken.
class TreeMarks {
 public:
  /// A reference to a page, from a parent branch or a bucket header.
  struct Link {
    BucketMark bucket = nullptr;
    bolt::KeyBounds bounds{};
    ByteView first{};   ///< first key according to the parent; empty if unknown
    bool root = false;  ///< true if the page is the root of its bucket
    int depth = 0;
  };

  TreeMarks(const UntrustedPages& pages, std::uint64_t root);

  const bolt::PageSet& reached() const { return reached_; }
  /// Returns true if the tree contains a corrupt page or a page that is referenced twice.
  bool has_broken_links() const { return !breaks_.empty(); }
  /// Returns the links that lead to corrupt or doubly referenced pages.
  const std::vector<Link>& breaks() const { return breaks_; }
  /// Returns true if the subtree under `link` may contain nested buckets. Returns false only if the
  /// bucket's surviving pages hold nothing but plain values.
  bool may_hold_buckets(const Link& link) const {
    return link.root || link.bucket == nullptr || nesting_.contains(link.bucket);
  }
  /// Returns true if another bucket also references page `id`, with a claim at least as strong.
  bool disputed(std::uint64_t id, BucketMark bucket) const;

 private:
  void mark(std::uint64_t id, const Link& link);
  void mark_corrupt(std::uint64_t id, const Link& link);
  void mark_bucket(const bolt::KeyValue& kv, const Link& around);
  bool claim(bolt::Run run, const Link& link, ByteView first);

  const UntrustedPages& pages_;
  bolt::PageSet reached_;
  std::vector<Link> breaks_;
  std::set<BucketMark> nesting_;  ///< the buckets that contain nested buckets
  /// For each page that was reached twice, the strength of each bucket's claim to it.
  std::map<std::uint64_t, std::map<BucketMark, int>> claims_;
};

}  // namespace truss::bolttool
