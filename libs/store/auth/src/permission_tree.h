#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/bytes.h"

namespace truss::auth {

/// How permissions with the same first key are ordered. Since 3.7, etcd orders them by range end.
enum class TieOrder : std::uint8_t { kAsGiven, kByEnd };

/// A red-black tree of permissions, ordered by first key, with the same shape as etcd's tree.
///
/// The tree is used only for queries whose range ends at or before its first key. Such a range
/// contains no keys, so any result would be safe. However, each member authorizes a transaction's
/// operations independently, so all members must get the same result. etcd allows the query if its
/// tree search finds a permission that covers the first key. That search does not descend below a
/// permission that starts at or after the range's end and ends at or before the first key, so the
/// result depends on the shape of the tree. Source: pkg/adt/interval_tree.go.
class PermissionTree {
 public:
  explicit PermissionTree(TieOrder ties) : ties_(ties) {}

  /// Adds the range [first, last). An empty `last` means that the range is unbounded.
  void add(std::string first, std::string last);
  /// Whether etcd's search for [key, range_end), where range_end <= key, finds a permission that
  /// covers `key`.
  bool meets(ByteView key, ByteView range_end) const { return meets(root_, key, range_end); }

 private:
  static constexpr int kNone = -1;
  struct Node {
    std::string first;
    std::string last;
    std::array<int, 2> below = {kNone, kNone};
    bool red = true;
  };

  Node& node(int at) { return nodes_[static_cast<std::size_t>(at)]; }
  const Node& node(int at) const { return nodes_[static_cast<std::size_t>(at)]; }
  bool is_red(int at) const { return at != kNone && node(at).red; }
  std::size_t side_of(const Node& added, const Node& present) const;
  int insert(int top, int added);
  int settle(int top, std::size_t side);
  int lift(int parent, std::size_t side);
  bool meets(int at, ByteView key, ByteView range_end) const;

  TieOrder ties_;
  std::vector<Node> nodes_;
  int root_ = kNone;
};

}  // namespace truss::auth
