#include <bit>

#include "index/key_tree.h"

/// Queries over ranges of ranks, which skip subtrees by their summaries. A rank is the position of
/// an entry in key order. A subtree's count and bitmap of live keys apply from `same_keys_since`
/// on.
namespace truss::mvcc {

/// A subtree whose first entry has the rank `offset`.
struct KeyTree::Subtree {
  const Node* node;
  std::size_t height;
  const KeySummary& summary;
  std::size_t offset;

  std::size_t end() const { return offset + summary.entries; }
  bool outside(Ranks ranks) const { return offset >= ranks.last || end() <= ranks.first; }
  bool inside(Ranks ranks) const { return offset >= ranks.first && end() <= ranks.last; }
  const Leaf& leaf() const { return *static_cast<const Leaf*>(node); }

  /// Returns one bit for each slot of a leaf that is in `ranks`.
  std::uint64_t slots_in(Ranks ranks) const {
    const auto slots_below = [&](std::size_t rank) {
      return (std::uint64_t{1} << (std::clamp(rank, offset, end()) - offset)) - 1;
    };
    return slots_below(ranks.last) & ~slots_below(ranks.first);
  }

  /// Calls visit(child) for the children that overlap `ranks`, until it returns false.
  template <class Visit>
  bool each_child(Ranks ranks, bool descending, Visit&& visit) const {
    const auto& inner = *static_cast<const Inner*>(node);
    std::size_t passed = 0;
    for (std::uint32_t n = 0; n < inner.size; ++n) {
      const std::uint32_t i = descending ? inner.size - 1 - n : n;
      const KeySummary& below = inner.summaries[i];
      const Subtree child{inner.children[i].node, height - 1, below,
                          descending ? end() - passed - below.entries : offset + passed};
      passed += below.entries;
      if (!child.outside(ranks) && !visit(child)) return false;
    }
    return true;
  }

  /// Appends the entries that may be live to `out`, and returns false once it is full. With
  /// `selection.count`, the live keys of subtrees with the same keys are added to `counted`
  /// instead.
  bool select(const Selection& selection, Entries& out, std::size_t& counted) const {
    const bool has_same_keys = summary.same_keys_since <= selection.at;
    if (has_same_keys && (summary.live == 0 || (selection.count && inside(selection.ranks)))) {
      counted += summary.live;
      return true;
    }
    if (height > 0) {
      return each_child(selection.ranks, selection.descending, [&](const Subtree& child) {
        return child.select(selection, out, counted);
      });
    }
    std::uint64_t slots = slots_in(selection.ranks) & (has_same_keys ? leaf().live : UINT64_MAX);
    if (has_same_keys && selection.count) {
      counted += static_cast<std::size_t>(std::popcount(slots));
      return true;
    }
    while (slots != 0) {
      const int slot =
          selection.descending ? 63 - std::countl_zero(slots) : std::countr_zero(slots);
      slots ^= std::uint64_t{1} << slot;
      out.push_back(leaf().entries[static_cast<std::size_t>(slot)]);
      if (out.size() == selection.most) return false;
    }
    return true;
  }

  void summarize(Ranks ranks, KeySummary& out) const {
    if (inside(ranks)) return out.add(summary);
    if (height == 0) return out.add(summary_of(leaf(), slots_in(ranks)));
    each_child(ranks, false, [&](const Subtree& child) {
      child.summarize(ranks, out);
      return true;
    });
  }
};

std::size_t KeyTree::select(const Selection& selection, Entries& out) const {
  std::size_t counted = 0;
  Subtree{root_, height_, total_, 0}.select(selection, out, counted);
  return counted;
}

KeySummary KeyTree::summarize(Ranks ranks) const {
  KeySummary out;
  Subtree{root_, height_, total_, 0}.summarize(ranks, out);
  return out;
}

std::size_t KeyTree::rank(const Place& place) const {
  std::size_t total = place.slot;
  for (std::size_t level = 0; level < height_; ++level) {
    const auto& [node, at] = place.way[level];
    for (std::uint32_t i = 0; i < at; ++i) total += node->summaries[i].entries;
  }
  return total;
}

std::size_t KeyTree::rank_of_live(std::size_t n) const {
  if (n >= total_.live) return total_.entries;
  std::size_t before = 0;
  const Node* node = root_;
  for (std::size_t level = 0; level < height_; ++level) {
    const auto& inner = *static_cast<const Inner*>(node);
    std::uint32_t i = 0;
    for (; n >= inner.summaries[i].live; ++i) {
      n -= inner.summaries[i].live;
      before += inner.summaries[i].entries;
    }
    node = inner.children[i].node;
  }
  std::uint64_t slots = static_cast<const Leaf*>(node)->live;
  for (; n > 0; --n) slots &= slots - 1;  // clears the lowest bit
  return before + static_cast<std::size_t>(std::countr_zero(slots));
}

}  // namespace truss::mvcc
