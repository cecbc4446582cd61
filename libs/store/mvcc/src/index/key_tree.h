#pragma once

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "index/key_entry.h"
#include "index/key_summary.h"

namespace truss::mvcc {

/// Entries in byte order in a B+-tree whose nodes have a summary of each subtree, so that a range
/// is counted and measured without a visit to its keys. A node goes when it is empty; nodes are
/// never merged.
///
/// Thread: one that changes it, or any number that read.
class KeyTree {
  struct Node {
    std::uint32_t size = 0;
  };
  struct Leaf;
  struct Inner;

 public:
  /// Between two entries, with the way down to it. Valid until the tree changes.
  class Place {
   public:
    /// The entry behind it if that has this key; else null.
    KeyEntry* at(ByteView key) const {
      KeyEntry* entry = slot < leaf->size ? leaf->entries[slot] : nullptr;
      return entry != nullptr && entry->key() == key ? entry : nullptr;
    }

   private:
    friend class KeyTree;
    static constexpr std::size_t kMaxHeight = 16;
    struct Step {
      Inner* node;
      std::uint32_t at;
    };
    Leaf* leaf;
    std::uint32_t slot;
    std::array<Step, kMaxHeight> way;  ///< [0] is the leaf's parent, [height_ - 1] the root
  };

  class Builder;

  /// The entries [first, last). The rank of an entry is the number of entries before it.
  struct Ranks {
    std::size_t first = 0;
    std::size_t last = 0;
  };
  struct Selection {
    Ranks ranks;
    std::int64_t at = 0;
    std::size_t most = 0;  ///< at least 1
    bool descending = false;
    bool count = false;  ///< Keys that are known to be live at `at` are counted, not selected.
  };
  using Entries = absl::InlinedVector<KeyEntry*, 4>;

  KeyTree() : root_(new Leaf) {}
  KeyTree(KeyTree&& other) noexcept : KeyTree() { swap(other); }
  KeyTree& operator=(KeyTree&& other) noexcept {
    swap(other);
    return *this;
  }
  ~KeyTree() { destroy(root_, height_); }

  std::size_t size() const { return total_.entries; }
  /// Keys not deleted.
  std::size_t live() const { return total_.live; }
  const KeySummary& summary() const { return total_; }
  /// Before the first entry >= key.
  Place lower_bound(ByteView key) const;
  /// The entry of each key, null if there is none. Several times as fast as one by one in a tree
  /// that no cache holds: the searches wait for memory side by side.
  void find_all(std::span<const ByteView> keys, std::span<KeyEntry*> found) const;
  Place end() const;
  /// Behind the entry that follows `place`.
  static Place next(Place place) {
    ++place.slot;
    return place;
  }
  /// How many keys before the place live.
  std::size_t live_before(const Place& place) const;
  std::size_t rank(const Place& place) const;
  /// Returns the rank of the live key that has `n` live keys before it, or size() if there is none.
  std::size_t rank_of_live(std::size_t n) const;
  /// Moves `place` forward to an entry of this tree. That needs no search within the same leaf.
  void advance(Place& place, const KeyEntry& entry) const;

  /// Fills the empty `out` with the first entries that may be live at the selection's revision.
  /// Returns the number of keys that were counted instead, up to the last selected entry if `out`
  /// is full.
  std::size_t select(const Selection& selection, Entries& out) const;
  KeySummary summarize(Ranks ranks) const;

  /// Calls visit(entry) for those in [first, last) until it returns false.
  template <class Visit>
  static void walk(const Place& first, const Place& last, Visit&& visit);

  /// Puts an entry at the place of its key. The place is of no use then.
  void insert(Place& place, KeyEntry::Ptr entry);
  /// Calls change(entry) for the entry that follows `place`, and updates the summaries.
  template <class Change>
  void modify(const Place& place, Change&& change) {
    KeyEntry& entry = *place.leaf->entries[place.slot];
    const KeySummary before = KeySummary::of(entry);
    change(entry);
    account(place, before);
  }
  /// Calls keep(entry) for at most `limit` entries from `from` on, and drops those it refuses,
  /// which are dead. Returns the key to go on with, nullopt at the end.
  template <class Keep>
  std::optional<std::string> sweep(ByteView from, std::size_t limit, Keep&& keep);

 private:
  static constexpr std::uint32_t kLeafKeys = 60;
  static constexpr std::uint32_t kFanout = 32;
  static_assert(kLeafKeys < 64 && kFanout <= 64, "a search of a node takes six steps");
  static constexpr std::uint32_t kAhead = 6;  ///< entries that a walk prefetches

  struct Leaf : Node {
    std::uint64_t live = 0;  ///< bit i: entries[i] isn't deleted
    Leaf* before = nullptr;
    Leaf* after = nullptr;
    std::array<KeyEntry*, kLeafKeys> entries;
  };
  struct Child {
    Node* node = nullptr;
    const KeyEntry* first = nullptr;  ///< the least below it; not kept for a first child
  };
  struct Inner : Node {
    std::array<Child, kFanout> children;
    std::array<KeySummary, kFanout> summaries;  ///< separate, so that a search reads less memory
  };

  class Searches;
  struct Subtree;

  static void destroy(Node* node, std::size_t height);
  static std::uint32_t child_of(const Inner& node, ByteView key);
  static std::uint32_t slot_of(const Leaf& leaf, ByteView key);
  static Leaf* new_leaf(Leaf* before, Leaf* after);
  static Child as_child(Leaf* leaf);
  /// `slots` has one bit for each entry to include.
  static KeySummary summary_of(const Leaf& leaf, std::uint64_t slots = UINT64_MAX);
  static KeySummary summary_of(const Inner& node);
  static void prefetch(const Leaf& leaf, std::uint32_t slot) {
    if (slot < leaf.size) return prefetch_entry(leaf.entries[slot]);
    const Leaf* after = leaf.after;
    if (after != nullptr && slot - leaf.size < after->size) {
      prefetch_entry(after->entries[slot - leaf.size]);
    }
  }

  void swap(KeyTree& other) noexcept;
  void plant(std::vector<Child> level, std::vector<KeySummary> summaries);
  void account(const Place& place, const KeySummary& before);
  void refresh(const Place& place);
  void set_first(const Place& place, std::size_t level, const KeyEntry* first);
  void make_room(Place& place);
  void split(Place& place, std::size_t level);
  void add_sibling(Place& place, std::size_t level, Child right, const KeySummary& left_summary,
                   const KeySummary& right_summary);
  void drop(const Place& place, std::uint64_t gone);
  void remove_leaf(const Place& place);
  void lower_root();

  Node* root_;              ///< a leaf if height_ is 0
  std::size_t height_ = 0;  ///< levels above the leaves
  KeySummary total_;
};

/// Makes a tree of entries that come in order, without looking for their places.
class KeyTree::Builder {
 public:
  Builder() : last_(static_cast<Leaf*>(tree_.root_)) {}
  Builder(const Builder&) = delete;
  Builder& operator=(const Builder&) = delete;
  ~Builder() { (void)take(); }
  void add(KeyEntry::Ptr entry);
  /// The tree of all that was added. Once.
  KeyTree take();

 private:
  KeyTree tree_;  ///< the first leaf alone
  Leaf* last_;
  std::vector<KeySummary> summaries_{KeySummary()};  ///< of each leaf
};

template <class Visit>
void KeyTree::walk(const Place& first, const Place& last, Visit&& visit) {
  const Leaf* leaf = first.leaf;
  std::uint32_t i = first.slot;
  for (std::uint32_t n = 0; n < kAhead; ++n) prefetch(*leaf, i + n);
  for (; leaf != nullptr; leaf = leaf->after, i = 0) {
    const std::uint32_t end = leaf == last.leaf ? last.slot : leaf->size;
    for (; i < end; ++i) {
      prefetch(*leaf, i + kAhead);
      if (!visit(*leaf->entries[i])) return;
    }
    if (leaf == last.leaf) return;
  }
}

template <class Keep>
std::optional<std::string> KeyTree::sweep(ByteView from, std::size_t limit, Keep&& keep) {
  for (Place place = lower_bound(from);;) {
    const Leaf& leaf = *place.leaf;
    const std::size_t end = std::min<std::size_t>(leaf.size, place.slot + limit);
    limit -= end - place.slot;
    const KeyEntry* next = end < leaf.size ? leaf.entries[end] : nullptr;
    if (next == nullptr && leaf.after != nullptr) next = leaf.after->entries[0];
    std::uint64_t gone = 0;
    for (std::size_t i = place.slot; i < end; ++i) prefetch_entry(leaf.entries[i]);
    for (std::size_t i = place.slot; i < end; ++i) {
      if (!keep(*leaf.entries[i])) gone |= std::uint64_t{1} << i;
    }
    drop(place, gone);
    if (next == nullptr) return std::nullopt;
    if (limit == 0) return std::string(next->key());
    place = lower_bound(next->key());
  }
}

}  // namespace truss::mvcc
