#include "permission_tree.h"

#include <utility>

#include "key_order.h"

/// A red-black tree of permission ranges [first, last), with the same shape as etcd's interval
/// tree, because the result of meets() depends on that shape. Nodes are indexes into `nodes_`, and
/// `below` holds a node's children. ends_before() is a less-than in which an empty bound is the
/// greatest.
namespace truss::auth {
namespace {

constexpr std::size_t kLeft = 0;
constexpr std::size_t kRight = 1;

}  // namespace

void PermissionTree::add(std::string first, std::string last) {
  nodes_.push_back({std::move(first), std::move(last)});
  root_ = insert(root_, static_cast<int>(nodes_.size()) - 1);
  node(root_).red = false;
}

/// Returns the side of `present` on which `added` belongs.
std::size_t PermissionTree::side_of(const Node& added, const Node& present) const {
  if (ends_before(added.first, present.first)) return kLeft;
  const bool tie = added.first == present.first && ties_ == TieOrder::kByEnd;
  return tie && ends_before(added.last, present.last) ? kLeft : kRight;
}

/// Inserts `added` into the subtree at `top`, and returns the subtree's new root.
int PermissionTree::insert(int top, int added) {
  if (top == kNone) return added;
  const std::size_t side = side_of(node(added), node(top));
  const int child = insert(node(top).below[side], added);
  node(top).below[side] = child;
  return is_red(top) || !is_red(child) ? top : settle(top, side);
}

/// Restores the red-black invariant below the black node `top`, whose red child on `side` may have
/// gained a red child.
int PermissionTree::settle(int top, std::size_t side) {
  const std::size_t other = 1 - side;
  const int child = node(top).below[side];
  const bool inner = is_red(node(child).below[other]);
  if (!inner && !is_red(node(child).below[side])) return top;
  if (is_red(node(top).below[other])) {
    for (const int below : node(top).below) node(below).red = false;
    node(top).red = true;
    return top;
  }
  if (inner) node(top).below[side] = lift(child, other);
  node(top).red = true;
  const int lifted = lift(top, side);
  node(lifted).red = false;
  return lifted;
}

/// Rotates the subtree so that the child on `side` replaces `parent`.
int PermissionTree::lift(int parent, std::size_t side) {
  const int child = node(parent).below[side];
  node(parent).below[side] = node(child).below[1 - side];
  node(child).below[1 - side] = parent;
  return child;
}

/// Whether etcd's search for the empty or inverted range [key, range_end) finds a permission that
/// covers `key`. Like etcd's, it does not descend below a node that starts at or after `range_end`
/// and ends at or before `key`.
bool PermissionTree::meets(int at, ByteView key, ByteView range_end) const {
  if (at == kNone) return false;
  const Node& here = node(at);
  if (ends_before(key, here.first)) return meets(here.below[kLeft], key, range_end);
  if (ends_before(key, here.last)) return true;
  return ends_before(here.first, range_end) &&
         (meets(here.below[kLeft], key, range_end) || meets(here.below[kRight], key, range_end));
}

}  // namespace truss::auth
