#include "index/key_tree.h"
#include "truss/common/check.h"

namespace truss::mvcc {

/// Runs binary searches for several keys in lockstep. Each search prefetches its next probe, so the
/// memory has arrived by the time the other searches have issued their prefetches.
class KeyTree::Searches {
 public:
  static constexpr std::size_t kMaxKeys = 16;

  Searches(const Node* root, std::span<const ByteView> keys) : keys_(keys) { nodes_.fill(root); }

  /// Moves each search from its inner node to the child that may hold its key.
  void descend() {
    count_not_above([](const Node* node) { return node->size - 1; },
                    [](const Node* node, std::uint32_t i) {
                      return static_cast<const Inner*>(node)->children[i + 1].first;
                    });
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      nodes_[i] = static_cast<const Inner*>(nodes_[i])->children[counts_[i]].node;
      const char* bytes = reinterpret_cast<const char*>(nodes_[i]);
      for (std::size_t at = 0; at < sizeof(Leaf); at += 64) __builtin_prefetch(bytes + at);
    }
  }

  /// Finds each key in its leaf. An absent key gives null.
  void finish(std::span<KeyEntry*> found) {
    const auto entry_at = [](const Node* node, std::uint32_t i) {
      return static_cast<const Leaf*>(node)->entries[i];
    };
    count_not_above([](const Node* node) { return node->size; }, entry_at);
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      KeyEntry* entry = counts_[i] > 0 ? entry_at(nodes_[i], counts_[i] - 1) : nullptr;
      found[i] = entry != nullptr && entry->key() == keys_[i] ? entry : nullptr;
      if (found[i] != nullptr) entry->prefetch_last();
    }
  }

 private:
  /// For each search, sets counts_ to the number of entries in its node that are <= its key.
  template <class SizeOf, class EntryAt>
  void count_not_above(SizeOf size_of, EntryAt entry_at) {
    counts_.fill(0);
    std::array<const KeyEntry*, kMaxKeys> probes;
    // Steps of 32, 16, ... 1 add up to at most 63 entries of a node.
    for (std::uint32_t step = 32; step > 0; step /= 2) {
      for (std::size_t i = 0; i < keys_.size(); ++i) {
        const std::uint32_t count = counts_[i] + step;
        probes[i] = count <= size_of(nodes_[i]) ? entry_at(nodes_[i], count - 1) : nullptr;
        if (probes[i] != nullptr) prefetch_entry(probes[i]);
      }
      for (std::size_t i = 0; i < keys_.size(); ++i) {
        if (probes[i] != nullptr) counts_[i] += probes[i]->key() <= keys_[i] ? step : 0;
      }
    }
  }

  const std::span<const ByteView> keys_;
  std::array<const Node*, kMaxKeys> nodes_;
  std::array<std::uint32_t, kMaxKeys> counts_{};
};

void KeyTree::find_all(std::span<const ByteView> keys, std::span<KeyEntry*> found) const {
  TRUSS_CHECK(keys.size() == found.size());
  for (std::size_t at = 0; at < keys.size(); at += Searches::kMaxKeys) {
    Searches searches(root_, keys.subspan(at, std::min(Searches::kMaxKeys, keys.size() - at)));
    for (std::size_t level = 0; level < height_; ++level) searches.descend();
    searches.finish(found.subspan(at));
  }
}

}  // namespace truss::mvcc
