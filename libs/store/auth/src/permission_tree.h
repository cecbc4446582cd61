#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/bytes.h"

namespace truss::auth {

/// Since 3.7 etcd keeps permissions of the same first key in the order of their ends.
enum class TieOrder : std::uint8_t { kAsGiven, kByEnd };

/// Permissions by their first key, in the shape that a red-black tree takes when they come one
/// after the other.
///
/// It is here for questions alone whose range ends at or before its first key. No key is in them,
/// so any answer would do; but each member judges the operations of a transaction for itself, and
/// all have to answer alike. etcd says yes if its search for permissions that open the first key
/// meets one, and it doesn't look below a permission that begins at or after the range's end and
/// ends at or before the first key: the answer depends on how the tree has grown.
/// Source: pkg/adt/interval_tree.go.
class PermissionTree {
 public:
  explicit PermissionTree(TieOrder ties) : ties_(ties) {}

  /// Half-open; `last` empty: no end.
  void add(std::string first, std::string last);
  /// Whether the search for [key, range_end), range_end <= key, meets a permission for `key`.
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
