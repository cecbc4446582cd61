#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <list>
#include <span>
#include <unordered_map>
#include <utility>

namespace truss {

/// A queue in which flows take turns, so that a flow with many items does not delay the others.
///
/// Flows nest `kLevels` deep, for example users within client addresses. A flow gets the same share
/// however many flows it contains. The items of an innermost flow keep their order. The queue holds
/// nothing for an empty flow, and its owner bounds the number of items.
///
/// Thread: one at a time.
template <class Item, std::size_t kLevels>
class RoundRobinQueue {
 public:
  /// One number for each level, the outermost first.
  using Path = std::array<std::size_t, kLevels>;

  /// A flow's turn ends when its items have cost the quantum of its level. By default, a turn is
  /// one item.
  explicit RoundRobinQueue(Path quanta = {}) : quanta_(quanta) {}

  bool empty() const { return root_.size == 0; }
  std::size_t size() const { return root_.size; }

  /// Appends `item` to the flow that `path` names. `cost` has the unit of the quanta.
  void push(const Path& path, Item item, std::size_t cost = 1) {
    Flow* flow = &root_;
    for (const std::size_t key : path) {
      ++flow->size;
      const auto [found, is_new] = flow->by_key.try_emplace(key);
      if (is_new) found->second = flow->flows.emplace(flow->flows.end(), key);
      flow = &*found->second;
    }
    ++flow->size;
    flow->items.push_back({std::move(item), cost});
  }

  /// Removes the item whose turn it is. The queue must not be empty.
  Item pop() { return pop_from(root_, quanta_).item; }

  /// Removes the newest item of the longest flow, to make room. The queue must not be empty.
  Item evict() { return evict_from(root_).item; }

 private:
  struct Entry {
    Item item;
    std::size_t cost;
  };
  struct Flow {
    explicit Flow(std::size_t own_key) : key(own_key) {}
    std::size_t key;
    std::size_t size = 0;
    std::size_t spent = 0;   ///< the cost of its items in the current turn
    std::list<Flow> flows;   ///< in the order of their turns
    std::list<Entry> items;  ///< used only in an innermost flow
    std::unordered_map<std::size_t, typename std::list<Flow>::iterator> by_key;
  };

  static Entry pop_from(Flow& parent, std::span<const std::size_t> quanta) {
    --parent.size;
    if (quanta.empty()) return take(parent.items, parent.items.begin());
    const auto flow = parent.flows.begin();
    Entry entry = pop_from(*flow, quanta.subspan(1));
    flow->spent += entry.cost;
    if (flow->spent >= quanta.front()) {
      flow->spent = 0;
      parent.flows.splice(parent.flows.end(), parent.flows, flow);
    }
    erase_if_empty(parent, flow);
    return entry;
  }

  static Entry evict_from(Flow& parent) {
    --parent.size;
    if (parent.flows.empty()) return take(parent.items, std::prev(parent.items.end()));
    const auto is_shorter = [](const Flow& a, const Flow& b) { return a.size < b.size; };
    const auto longest = std::max_element(parent.flows.rbegin(), parent.flows.rend(), is_shorter);
    const auto flow = std::prev(longest.base());
    Entry entry = evict_from(*flow);
    erase_if_empty(parent, flow);
    return entry;
  }

  static Entry take(std::list<Entry>& items, typename std::list<Entry>::iterator place) {
    Entry entry = std::move(*place);
    items.erase(place);
    return entry;
  }

  static void erase_if_empty(Flow& parent, typename std::list<Flow>::iterator flow) {
    if (flow->size > 0) return;
    parent.by_key.erase(flow->key);
    parent.flows.erase(flow);
  }

  Path quanta_;
  Flow root_{0};
};

}  // namespace truss
