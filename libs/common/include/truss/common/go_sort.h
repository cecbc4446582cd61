#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

/// A sort that leaves equal items where Go's `sort.Sort` leaves them. That order is no stable one,
/// yet etcd stores it (a role's permissions) and answers by it (a sorted range with a limit).
namespace truss {

/// Releases of Go shuffle differently after a lopsided partition.
enum class GoRelease : std::uint8_t {
  k119,  ///< which built Debian's etcd 3.4
  kCurrent,
};

/// Whether the item at one position of the unsorted input sorts before that at another.
using LessByPosition = std::function<bool(std::size_t, std::size_t)>;

/// The positions [0, count) in sorted order.
std::vector<std::size_t> go_sort_order(std::size_t count, const LessByPosition& less, GoRelease go);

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
