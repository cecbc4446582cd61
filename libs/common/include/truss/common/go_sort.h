#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

/// A sort that orders equal items exactly as Go's `sort.Sort` does. Go's sort is not stable, but
/// its order is visible: etcd stores a role's permissions in that order, and the order decides
/// which keys a sorted range request with a limit returns.
namespace truss {

/// The Go release to imitate. Releases shuffle differently after an unbalanced partition.
enum class GoRelease : std::uint8_t {
  k119,  ///< Go 1.19, which Debian's etcd 3.4 was built with
  kCurrent,
};

/// Compares two items, identified by their positions in the unsorted input.
using LessByPosition = std::function<bool(std::size_t, std::size_t)>;

/// Returns the positions [0, count) in sorted order, or the first `limit` of them. A small limit
/// usually needs only a few comparisons per item.
std::vector<std::size_t> go_sort_order(std::size_t count, const LessByPosition& less, GoRelease go,
                                       std::size_t limit = SIZE_MAX);

template <class Item, class Less>
void go_sort(std::vector<Item>& items, Less less, GoRelease go) {
  const auto by_position = [&](std::size_t a, std::size_t b) { return less(items[a], items[b]); };
  std::vector<Item> sorted;
  sorted.reserve(items.size());
  for (const std::size_t from : go_sort_order(items.size(), by_position, go)) {
    sorted.push_back(std::move(items[from]));
  }
  items = std::move(sorted);
}

}  // namespace truss
