#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "index/key_entry.h"

namespace truss::mvcc {

/// Entries in byte order in a B+-tree whose nodes know how many keys below them live: how many live
/// between two keys takes two ways down. A node goes when it is empty; nodes are never merged.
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

  KeyTree() : root_(new Leaf) {}
  KeyTree(KeyTree&& other) noexcept : KeyTree() { swap(other); }
  KeyTree& operator=(KeyTree&& other) noexcept {
    swap(other);
    return *this;
  }
  ~KeyTree() { destroy(root_, height_); }

  std::size_t size() const { return size_; }
  /// Keys not deleted.
  std::size_t live() const { return live_; }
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

  /// Calls visit(entry) for those in [first, last) until it returns false.
  template <class Visit>
  static void walk(const Place& first, const Place& last, Visit&& visit);

  /// Puts an entry at the place of its key. The place is of no use then.
  void insert(Place& place, KeyEntry::Ptr entry);
  /// Says that the key behind the place lives now, or no longer.
  void set_live(const Place& place, bool live);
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
    std::size_t live = 0;
  };
  struct Inner : Node {
    std::array<Child, kFanout> children;
  };

  class Searches;

  static void destroy(Node* node, std::size_t height);
  static std::uint32_t child_of(const Inner& node, ByteView key);
  static std::uint32_t slot_of(const Leaf& leaf, ByteView key);
  static Leaf* new_leaf(Leaf* before, Leaf* after);
  static Child as_child(Leaf* leaf);
  static std::size_t live_in(const Inner& node);
  static void prefetch(const Leaf& leaf, std::uint32_t slot) {
    if (slot < leaf.size) return prefetch_entry(leaf.entries[slot]);
    const Leaf* after = leaf.after;
    if (after != nullptr && slot - leaf.size < after->size) {
      prefetch_entry(after->entries[slot - leaf.size]);
    }
  }

  void swap(KeyTree& other) noexcept;
  void plant(std::vector<Child> level);
  void add_live(const Place& place, std::size_t change);
  void set_first(const Place& place, std::size_t level, const KeyEntry* first);
  void make_room(Place& place);
  void split(Place& place, std::size_t level);
  void add_sibling(Place& place, std::size_t level, Child right);
  void drop(const Place& place, std::uint64_t gone);
  void remove_leaf(const Place& place);
  void lower_root();

  Node* root_;              ///< a leaf if height_ is 0
  std::size_t height_ = 0;  ///< levels above the leaves
  std::size_t size_ = 0;
  std::size_t live_ = 0;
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
    if (gone != 0) drop(place, gone);
    if (next == nullptr) return std::nullopt;
    if (limit == 0) return std::string(next->key());
    place = lower_bound(next->key());
  }
}

}  // namespace truss::mvcc
