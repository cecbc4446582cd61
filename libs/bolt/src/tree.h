#pragma once

#include "node.h"

namespace truss::bolt {

/// A value of this size is verified only when it is read, and can get a leaf of its own.
inline constexpr std::uint64_t kIsolatedBytes = 64 << 10;

/// When the large records of a leaf are verified.
enum class LargeRecords : std::uint8_t {
  kWithPage,
  kOnUse,  ///< The caller must use TreeRef::confirms().
};

/// Whether the leaf matches `expected` if its records with values of kIsolatedBytes or more match
/// their entries in its checksum table. It does not read those values. See skim.cc.
bool matches_without_large_records(const PageRef& leaf, std::uint32_t expected);

/// A level of a tree on the way down: a node in memory or a page of the file.
struct TreeRef {
  Node* node = nullptr;
  PageRef page;
  bool skimmed = false;  ///< the large records of `page` have not been verified

  /// Goes to page `id`. Returns false if the page is corrupt.
  bool load(const View& view, std::uint64_t id, PageChecksum checksum, LargeRecords large) {
    node = nullptr;
    if (!view.load(id, page)) return false;
    skimmed = page.bytes > kIsolatedBytes && page.count > 1 && large == LargeRecords::kOnUse &&
              checksum && matches_without_large_records(page, *checksum);
    return skimmed || page.matches(checksum);
  }
  /// Verifies record `i` unless load() has done that. An index beyond the leaf is accepted.
  bool confirms(std::uint32_t i) const {
    if (!skimmed || i >= page.count) [[likely]]
      return true;
    KeyValue record;
    return page.pair(i, record) &&
           (record.value.size() < kIsolatedBytes || page.record_matches(i, record));
  }
  /// Verifies the record before the result of lower_bound(), unless the search found its key. That
  /// record could be the requested one with a corrupt key.
  bool confirms_previous(std::uint32_t i, bool exact) const {
    return exact || i == 0 || confirms(i - 1);
  }

  bool leaf() const { return node ? node->leaf : page.leaf; }
  std::uint32_t count() const { return node ? node->count : page.count; }
  bool key(std::uint32_t i, ByteView& out) const {
    if (!node) return page.key(i, out);
    out = node->items[i].key();
    return true;
  }
  [[gnu::always_inline]] bool pair(std::uint32_t i, KeyValue& out) const {
    if (!node) return page.pair(i, out);
    out = node->items[i].key_value();
    return true;
  }
  bool child_index(ByteView target, std::uint32_t& out) const {
    if (!node) return page.child_index(target, out);
    out = node->child_index(target);
    return true;
  }
  bool lower_bound(ByteView target, std::uint32_t& out, bool& exact) const {
    if (!node) return page.lower_bound(target, out, exact);
    out = node->lower_bound(target, exact);
    return true;
  }
  /// Page that child `i` of a branch lies in; 0 if it is a node in memory.
  std::uint64_t child_page(std::uint32_t i) const {
    if (!node) return page.child(i);
    return node->items[i].has_node() ? 0 : node->items[i].page();
  }
  /// The checksum of child_page(i), if the state has `checksums`.
  PageChecksum child_checksum(std::uint32_t i, bool checksums) const {
    if (!checksums) return std::nullopt;
    return node ? node->items[i].checksum() : page.checksum(i);
  }
  /// Goes to child `i` of a branch. False on a lying page, which is child_page(i).
  bool child(const View& view, std::uint32_t i, TreeRef& out,
             LargeRecords large = LargeRecords::kWithPage) const {
    if (node && node->items[i].has_node()) {
      out.node = node->items[i].node();
      out.skimmed = false;
      return true;
    }
    return out.load(view, child_page(i), child_checksum(i, view.checksums), large);
  }
};

/// Nodes from the root to a leaf, all in memory, and the key range [low, high) of the leaf.
struct Path {
  struct Step {
    Node* node;
    std::uint32_t index;
  };
  Step steps[kMaxDepth];
  int depth = 0;
  Node* leaf = nullptr;
  ByteView low, high;
  bool has_low = false, has_high = false;
};

}  // namespace truss::bolt
