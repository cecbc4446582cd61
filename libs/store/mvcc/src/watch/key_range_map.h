#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "bytes_hash.h"

namespace truss::mvcc {

/// Maps keys and key ranges to values, and finds those that contain a key. Single keys are in a
/// hash map, and ranges in an interval tree (an AVL tree that tracks each subtree's greatest end).
/// The memory is linear in the number of entries however they overlap, and a change is logarithmic.
///
/// `end` is as in RangeRequest: empty for a single key, and "\0" for a range without an end.
/// Thread: one at a time.
template <class Value>
class KeyRangeMap {
 public:
  bool empty() const { return singles_.empty() && root_ == nullptr; }

  /// Returns the value of the range, which is created if necessary. The reference is valid until
  /// the next change.
  Value& at(const std::string& key, const std::string& end) {
    return end.empty() ? singles_[key] : insert(root_, {key, end});
  }

  /// The range must be in the map.
  void erase(const std::string& key, const std::string& end) {
    if (!end.empty()) return remove(root_, {key, end});
    singles_.erase(key);
  }

  /// Calls visit(value) for each entry that contains `key`. `visit` must not change the map.
  template <class Visit>
  void match(ByteView key, Visit&& visit) const {
    if (const auto it = singles_.find(key); it != singles_.end()) visit(it->second);
    match(root_.get(), key, visit);
  }

  /// Whether any entry contains `key`. This is logarithmic, however many entries do.
  bool contains(ByteView key) const {
    for (const Node* node = root_.get(); node != nullptr;) {
      if (key >= node->key && is_before(key, node->end)) return true;
      // If a range on the left ends after the key but does not contain it, it starts after the key,
      // and so do all ranges on the right.
      const bool is_left = node->left != nullptr && is_before(key, node->left->greatest_end);
      node = (is_left ? node->left : node->right).get();
    }
    return singles_.find(key) != singles_.end();
  }

 private:
  using Range = std::pair<ByteView, ByteView>;
  struct Node;
  using Link = std::unique_ptr<Node>;
  struct Node {
    explicit Node(Range own) : key(own.first), end(own.second) {}
    Range range() const { return {key, end}; }
    Link left;
    Link right;
    const std::string key;
    const std::string end;
    ByteView greatest_end = end;  ///< in this subtree
    int height = 1;
    Value value{};
  };

  static bool is_endless(ByteView end) { return end.size() == 1 && end[0] == '\0'; }
  static bool is_before(ByteView key, ByteView end) { return key < end || is_endless(end); }
  static int height(const Link& node) { return node == nullptr ? 0 : node->height; }

  template <class Visit>
  static void match(const Node* node, ByteView key, Visit& visit) {
    for (; node != nullptr && is_before(key, node->greatest_end); node = node->right.get()) {
      match(node->left.get(), key, visit);
      if (key < node->key) return;
      if (is_before(key, node->end)) visit(node->value);
    }
  }

  static Value& insert(Link& node, Range range) {
    if (node == nullptr) node = std::make_unique<Node>(range);
    if (range == node->range()) return node->value;
    Value& value = insert(range < node->range() ? node->left : node->right, range);
    rebalance(node);
    return value;
  }

  static void remove(Link& node, Range range) {
    if (range != node->range()) {
      remove(range < node->range() ? node->left : node->right, range);
    } else if (node->right == nullptr) {
      node = std::move(node->left);
    } else {
      Link successor = detach_first(node->right);
      successor->left = std::move(node->left);
      successor->right = std::move(node->right);
      node = std::move(successor);
    }
    if (node != nullptr) rebalance(node);
  }

  static Link detach_first(Link& node) {
    if (node->left == nullptr) return std::exchange(node, Link(std::move(node->right)));
    Link first = detach_first(node->left);
    rebalance(node);
    return first;
  }

  static void rebalance(Link& node) {
    const int lean = height(node->left) - height(node->right);
    if (lean >= -1 && lean <= 1) return update(*node);
    const auto high = lean > 0 ? &Node::left : &Node::right;
    const auto low = lean > 0 ? &Node::right : &Node::left;
    Link& child = (*node).*high;
    if (height((*child).*low) > height((*child).*high)) rotate(child, low, high);
    rotate(node, high, low);
  }

  /// Lifts the child on the side `up` into the place of `node`.
  static void rotate(Link& node, Link Node::*up, Link Node::*down) {
    Link child = std::move((*node).*up);
    (*node).*up = std::move((*child).*down);
    update(*node);
    (*child).*down = std::move(node);
    update(*child);
    node = std::move(child);
  }

  static void update(Node& node) {
    node.height = 1 + std::max(height(node.left), height(node.right));
    node.greatest_end = node.end;
    for (const Node* child : {node.left.get(), node.right.get()}) {
      if (child == nullptr || is_endless(node.greatest_end)) continue;
      if (is_before(node.greatest_end, child->greatest_end))
        node.greatest_end = child->greatest_end;
    }
  }

  BytesMap<Value> singles_;
  Link root_;
};

}  // namespace truss::mvcc
