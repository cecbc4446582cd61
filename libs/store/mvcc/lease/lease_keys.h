#pragma once

#include <absl/container/btree_set.h>

#include <cstddef>
#include <optional>
#include <variant>

#include "truss/mvcc/store.h"

namespace truss::lease {

/// The sorted set of the keys that are attached to one lease. Locks and service registries use one
/// lease for each key, so a single key is stored without an allocation.
class LeaseKeys {
 public:
  std::size_t size() const { return single() != nullptr ? 1 : tree().size(); }
  /// Returns the lowest key. The set must not be empty.
  ByteView first() const { return (single() != nullptr ? *single() : *tree().begin()).view(); }
  /// Returns the highest key. The set must not be empty.
  ByteView last() const { return (single() != nullptr ? *single() : *tree().rbegin()).view(); }

  /// Returns the lowest key that is not below `from`.
  std::optional<ByteView> first_from(ByteView from) const {
    if (size() == 0 || last() < from) return std::nullopt;
    return single() != nullptr ? first() : tree().lower_bound(from)->view();
  }

  /// Adds `key` unless the set contains it. Keys in ascending order take constant time.
  void insert(mvcc::IndexedKey key) {
    if (size() == 0) {
      keys_ = key;
    } else if (Tree* const all = std::get_if<Tree>(&keys_)) {
      all->insert(all->end(), key);
    } else if (first() != key.view()) {
      keys_ = Tree{*single(), key};
    }
  }

  /// Removes `key` if the set contains it.
  void erase(mvcc::IndexedKey key) {
    if (Tree* const all = std::get_if<Tree>(&keys_)) {
      all->erase(key);
    } else if (first() == key.view()) {
      keys_ = Tree();
    }
  }

  /// Calls `visit(ByteView)` in order for at most `limit` keys, starting above `after` if given.
  void for_each(std::optional<ByteView> after, std::size_t limit, const auto& visit) const {
    if (single() != nullptr) {
      if (limit > 0 && (!after || first() > *after)) visit(first());
      return;
    }
    auto it = after ? tree().upper_bound(*after) : tree().begin();
    for (; it != tree().end() && limit > 0; ++it, --limit) visit(it->view());
  }

 private:
  struct Order {
    using is_transparent = void;
    static ByteView bytes(ByteView key) { return key; }
    static ByteView bytes(mvcc::IndexedKey key) { return key.view(); }
    bool operator()(const auto& a, const auto& b) const { return bytes(a) < bytes(b); }
  };
  using Tree = absl::btree_set<mvcc::IndexedKey, Order>;

  const mvcc::IndexedKey* single() const { return std::get_if<mvcc::IndexedKey>(&keys_); }
  const Tree& tree() const { return std::get<Tree>(keys_); }

  [[no_unique_address]] std::variant<Tree, mvcc::IndexedKey> keys_;
};

}  // namespace truss::lease
