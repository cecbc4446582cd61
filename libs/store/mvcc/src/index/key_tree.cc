#include "index/key_tree.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "truss/common/check.h"

namespace truss::mvcc {
namespace {

std::uint64_t bit(std::uint32_t slot) { return std::uint64_t{1} << slot; }
std::uint64_t below(std::uint32_t slot) { return bit(slot) - 1; }

/// A binary search: of how many of the first `size` entries the key `leads`. In a large tree each
/// probe would wait for memory, so those of the next three steps are fetched side by side.
template <class EntryAt, class Leads>
std::uint32_t count_leading(std::uint32_t size, EntryAt entry_at, Leads leads) {
  std::uint32_t count = 0;
  for (const std::uint32_t stride : {8U, 1U}) {
    const std::uint32_t end = std::min(size, count + 7 * stride);
    for (std::uint32_t n = count + stride; n <= end; n += stride) prefetch_entry(entry_at(n - 1));
    for (std::uint32_t step = 4 * stride; step >= stride; step /= 2) {
      if (count + step <= size && leads(entry_at(count + step - 1)->key())) count += step;
    }
  }
  return count;
}

}  // namespace

void KeyTree::Builder::add(KeyEntry::Ptr entry) {
  if (last_->size == kLeafKeys) {
    last_ = new_leaf(last_, nullptr);
    summaries_.emplace_back();
  }
  summaries_.back().add(KeySummary::of(*entry));
  if (entry->live()) last_->live |= bit(last_->size);
  last_->entries[last_->size++] = entry.release();
}

KeyTree KeyTree::Builder::take() {
  std::vector<Child> leaves;
  for (auto* leaf = static_cast<Leaf*>(tree_.root_); leaf != nullptr; leaf = leaf->after) {
    leaves.push_back(as_child(leaf));
  }
  tree_.plant(std::move(leaves), std::exchange(summaries_, std::vector<KeySummary>(1)));
  return std::move(tree_);
}

/// Builds the levels above.
void KeyTree::plant(std::vector<Child> level, std::vector<KeySummary> summaries) {
  for (; level.size() > 1; ++height_) {
    std::vector<Child> above;
    std::vector<KeySummary> summaries_above;
    for (std::size_t at = 0; at < level.size(); at += kFanout) {
      auto* node = new Inner;
      node->size = static_cast<std::uint32_t>(std::min<std::size_t>(kFanout, level.size() - at));
      std::copy_n(&level[at], node->size, node->children.begin());
      std::copy_n(&summaries[at], node->size, node->summaries.begin());
      above.push_back({node, level[at].first});
      summaries_above.push_back(summary_of(*node));
    }
    level = std::move(above);
    summaries = std::move(summaries_above);
  }
  root_ = level[0].node;
  total_ = summaries[0];
}

KeyTree::Leaf* KeyTree::new_leaf(Leaf* before, Leaf* after) {
  auto* leaf = new Leaf;
  leaf->before = before;
  leaf->after = after;
  before->after = leaf;
  if (after != nullptr) after->before = leaf;
  return leaf;
}

KeyTree::Child KeyTree::as_child(Leaf* leaf) {
  return {leaf, leaf->size > 0 ? leaf->entries[0] : nullptr};
}

KeySummary KeyTree::summary_of(const Leaf& leaf, std::uint64_t slots) {
  const auto each = [&](auto visit) {
    for (std::uint64_t rest = slots & below(leaf.size); rest != 0; rest &= rest - 1) {
      visit(leaf.entries[static_cast<std::size_t>(std::countr_zero(rest))]);
    }
  };
  KeySummary total;
  each([](const KeyEntry* entry) { prefetch_entry(entry); });
  each([&](const KeyEntry* entry) { total.add(KeySummary::of(*entry)); });
  return total;
}

KeySummary KeyTree::summary_of(const Inner& node) {
  KeySummary total;
  for (std::uint32_t i = 0; i < node.size; ++i) total.add(node.summaries[i]);
  return total;
}

void KeyTree::swap(KeyTree& other) noexcept {
  std::swap(root_, other.root_);
  std::swap(height_, other.height_);
  std::swap(total_, other.total_);
}

void KeyTree::destroy(Node* node, std::size_t height) {
  if (height == 0) {
    auto* leaf = static_cast<Leaf*>(node);
    for (std::uint32_t i = 0; i < leaf->size; ++i) KeyEntry::Deleter()(leaf->entries[i]);
    delete leaf;
    return;
  }
  auto* inner = static_cast<Inner*>(node);
  for (std::uint32_t i = 0; i < inner->size; ++i) destroy(inner->children[i].node, height - 1);
  delete inner;
}

// -- Ways down

/// The last child whose least key isn't greater, or the first.
std::uint32_t KeyTree::child_of(const Inner& node, ByteView key) {
  return count_leading(
      node.size - 1, [&](std::uint32_t i) { return node.children[i + 1].first; },
      [&](ByteView first) { return first <= key; });
}

std::uint32_t KeyTree::slot_of(const Leaf& leaf, ByteView key) {
  return count_leading(
      leaf.size, [&](std::uint32_t i) { return leaf.entries[i]; },
      [&](ByteView other) { return other < key; });
}

KeyTree::Place KeyTree::lower_bound(ByteView key) const {
  Place place;
  Node* node = root_;
  for (std::size_t level = height_; level-- > 0;) {
    auto* inner = static_cast<Inner*>(node);
    const std::uint32_t at = child_of(*inner, key);
    place.way[level] = {inner, at};
    node = inner->children[at].node;
  }
  place.leaf = static_cast<Leaf*>(node);
  place.slot = slot_of(*place.leaf, key);
  return place;
}

KeyTree::Place KeyTree::end() const {
  Place place;
  Node* node = root_;
  for (std::size_t level = height_; level-- > 0;) {
    auto* inner = static_cast<Inner*>(node);
    place.way[level] = {inner, inner->size - 1};
    node = inner->children[inner->size - 1].node;
  }
  place.leaf = static_cast<Leaf*>(node);
  place.slot = place.leaf->size;
  return place;
}

std::size_t KeyTree::live_before(const Place& place) const {
  auto total = static_cast<std::size_t>(std::popcount(place.leaf->live & below(place.slot)));
  for (std::size_t level = 0; level < height_; ++level) {
    const auto& [node, at] = place.way[level];
    for (std::uint32_t i = 0; i < at; ++i) total += node->summaries[i].live;
  }
  return total;
}

void KeyTree::advance(Place& place, const KeyEntry& entry) const {
  const Leaf& leaf = *place.leaf;
  while (place.slot < leaf.size && leaf.entries[place.slot] != &entry) ++place.slot;
  if (place.slot == leaf.size) place = lower_bound(entry.key());
}

// -- Changes

/// Updates the summaries for a change of the entry that follows `place`.
void KeyTree::account(const Place& place, const KeySummary& before) {
  const KeySummary after = KeySummary::of(*place.leaf->entries[place.slot]);
  if (after.live != before.live) place.leaf->live ^= bit(place.slot);
  const auto update = [&](KeySummary& summary) {
    summary.add(after);
    summary.subtract(before);
  };
  for (std::size_t level = 0; level < height_; ++level) {
    update(place.way[level].node->summaries[place.way[level].at]);
  }
  update(total_);
}

/// Recomputes the summaries from the place's leaf up to the root.
void KeyTree::refresh(const Place& place) {
  KeySummary summary = summary_of(*place.leaf);
  for (std::size_t level = 0; level < height_; ++level) {
    const auto& [node, at] = place.way[level];
    node->summaries[at] = summary;
    summary = summary_of(*node);
  }
  total_ = summary;
}

/// `first` is the least key now below the child that the way leads to from `level`.
void KeyTree::set_first(const Place& place, std::size_t level, const KeyEntry* first) {
  while (level < height_ && place.way[level].at == 0) ++level;
  if (level == height_) return;
  const auto& [node, at] = place.way[level];
  node->children[at].first = first;
}

void KeyTree::insert(Place& place, KeyEntry::Ptr entry) {
  make_room(place);
  Leaf& leaf = *place.leaf;
  const auto at = leaf.entries.begin() + place.slot;
  std::copy_backward(at, leaf.entries.begin() + leaf.size, leaf.entries.begin() + leaf.size + 1);
  leaf.live = (leaf.live & below(place.slot)) | (leaf.live & ~below(place.slot)) << 1;
  *at = entry.release();
  ++leaf.size;
  if (place.slot == 0) set_first(place, 0, *at);
  account(place, {});
}

void KeyTree::make_room(Place& place) {
  Leaf& left = *place.leaf;
  if (left.size < kLeafKeys) return;
  // Keys that come in order leave full leaves behind.
  const bool at_end = place.slot == left.size && left.after == nullptr;
  const std::uint32_t kept = at_end ? left.size : left.size / 2;
  Leaf* right = new_leaf(&left, left.after);
  std::copy(left.entries.begin() + kept, left.entries.begin() + left.size, right->entries.begin());
  right->size = std::exchange(left.size, kept) - kept;
  right->live = left.live >> kept;
  left.live &= below(kept);
  add_sibling(place, 0, as_child(right), summary_of(left), summary_of(*right));
  if (place.slot < kept) return;
  place.leaf = right;
  place.slot -= kept;
  ++place.way[0].at;
}

/// Puts `right`, split off from the child that the way leads to from `level`, behind that child.
void KeyTree::add_sibling(Place& place, std::size_t level, Child right,
                          const KeySummary& left_summary, const KeySummary& right_summary) {
  if (level == height_) {
    TRUSS_CHECK(height_ < Place::kMaxHeight);
    auto* root = new Inner;
    root->size = 1;
    root->children[0] = {root_, nullptr};
    root->summaries[0] = total_;
    root_ = root;
    place.way[height_++] = {root, 0};
  }
  if (place.way[level].node->size == kFanout) split(place, level);
  const auto [node, at] = place.way[level];
  const auto begin = node->children.begin();
  std::copy_backward(begin + at + 1, begin + node->size, begin + node->size + 1);
  node->children[at + 1] = right;
  const auto sums = node->summaries.begin();
  std::copy_backward(sums + at + 1, sums + node->size, sums + node->size + 1);
  sums[at] = left_summary;
  sums[at + 1] = right_summary;
  ++node->size;
}

void KeyTree::split(Place& place, std::size_t level) {
  auto& [node, at] = place.way[level];
  Inner& left = *node;
  const std::uint32_t kept = at + 1 == left.size ? left.size - 1 : left.size / 2;
  auto* right = new Inner;
  std::copy(left.children.begin() + kept, left.children.begin() + left.size,
            right->children.begin());
  std::copy(left.summaries.begin() + kept, left.summaries.begin() + left.size,
            right->summaries.begin());
  right->size = std::exchange(left.size, kept) - kept;
  add_sibling(place, level + 1, {right, right->children[0].first}, summary_of(left),
              summary_of(*right));
  if (at < kept) return;
  node = right;
  at -= kept;
  ++place.way[level + 1].at;
}

/// Takes entries, given as bits, out of the place's leaf, whose other entries may have changed.
void KeyTree::drop(const Place& place, std::uint64_t gone) {
  Leaf& leaf = *place.leaf;
  TRUSS_CHECK((gone & leaf.live) == 0);
  std::uint64_t live = 0;
  std::uint32_t kept = 0;
  for (std::uint32_t i = 0; i < leaf.size; ++i) {
    if ((gone & bit(i)) != 0) {
      KeyEntry::Deleter()(leaf.entries[i]);
      continue;
    }
    if ((leaf.live & bit(i)) != 0) live |= bit(kept);
    leaf.entries[kept++] = leaf.entries[i];
  }
  leaf.size = kept;
  leaf.live = live;
  refresh(place);
  if (kept == 0) {
    remove_leaf(place);
  } else if ((gone & 1) != 0) {
    set_first(place, 0, leaf.entries[0]);
  }
}

/// Takes out an empty leaf, and the nodes that had nothing else.
void KeyTree::remove_leaf(const Place& place) {
  if (height_ == 0) return;
  if (size() == 0) {
    destroy(std::exchange(root_, new Leaf), std::exchange(height_, 0));
    return;
  }
  Leaf* leaf = place.leaf;
  if (leaf->before != nullptr) leaf->before->after = leaf->after;
  if (leaf->after != nullptr) leaf->after->before = leaf->before;
  delete leaf;
  std::size_t level = 0;
  while (place.way[level].node->size == 1) delete place.way[level++].node;
  const auto& [node, at] = place.way[level];
  const auto begin = node->children.begin();
  std::copy(begin + at + 1, begin + node->size, begin + at);
  const auto sums = node->summaries.begin();
  std::copy(sums + at + 1, sums + node->size, sums + at);
  --node->size;
  if (at == 0) set_first(place, level + 1, node->children[0].first);
  lower_root();
}

void KeyTree::lower_root() {
  while (height_ > 0 && root_->size == 1) {
    auto* root = static_cast<Inner*>(root_);
    root_ = root->children[0].node;
    --height_;
    delete root;
  }
}

}  // namespace truss::mvcc
