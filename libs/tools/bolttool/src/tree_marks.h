#pragma once

#include <map>
#include <set>
#include <vector>

#include "doubted_pages.h"

namespace truss::bolttool {

/// A bucket, by where its name lies in the mapping; null for the top level.
using BucketMark = const char*;

/// The first walk of a salvage: what the tree reaches, and where it breaks off.
class TreeMarks {
 public:
  /// Where a page is asked for.
  struct Link {
    BucketMark bucket = nullptr;
    bolt::KeyBounds bounds{};
    ByteView first{};   ///< key that its branch has it begin with; empty: no branch says
    bool root = false;  ///< of its bucket
    int depth = 0;
  };

  TreeMarks(const DoubtedPages& pages, std::uint64_t root);

  const bolt::PageSet& reached() const { return reached_; }
  /// The tree has a damaged page, or one met twice.
  bool faulty() const { return !breaks_.empty(); }
  /// The links that lead to such pages.
  const std::vector<Link>& breaks() const { return breaks_; }
  /// True unless the pages that are left of the bucket show that it holds only pairs.
  bool may_hold_buckets(const Link& link) const {
    return link.root || link.bucket == nullptr || nesting_.contains(link.bucket);
  }
  /// True if another bucket refers to the page too, with as good a claim.
  bool disputed(std::uint64_t id, BucketMark bucket) const;

 private:
  void mark(std::uint64_t id, const Link& link);
  void mark_damaged(std::uint64_t id, const Link& link);
  void mark_bucket(const bolt::KeyValue& kv, const Link& around);
  bool claim(bolt::Run run, const Link& link, ByteView first);

  const DoubtedPages& pages_;
  bolt::PageSet reached_;
  std::vector<Link> breaks_;
  std::set<BucketMark> nesting_;
  /// Of each page that was met twice, how good each bucket's claim is.
  std::map<std::uint64_t, std::map<BucketMark, int>> claims_;
};

}  // namespace truss::bolttool
