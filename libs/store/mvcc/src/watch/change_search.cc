#include "watch/change_search.h"

#include <algorithm>

namespace truss::mvcc {
namespace {

/// A search keeps this many changes, and all others of their last revision. They fill a response.
constexpr std::size_t kKeptChanges = 1000;
constexpr std::size_t kKeysPerWalk = 16;

}  // namespace

std::size_t ChangeSearch::advance(const KeyIndex& index, std::size_t most) {
  const KeyRange range{filter_.key, filter_.end};
  std::size_t work = 0;
  while (next_key_ && work < most) {
    const auto visit = [&](const KeyEntry& entry) {
      work += 1 + (range.before_end(entry.key()) ? add(entry) : 0);
    };
    next_key_ = index.walk(*next_key_, range.single() ? 1 : kKeysPerWalk, visit);
    if (next_key_ && !range.before_end(*next_key_)) next_key_.reset();
  }
  return work;
}

/// Returns the number of changes that it has examined.
std::size_t ChangeSearch::add(const KeyEntry& entry) {
  const auto all = entry.changes();
  const auto first = std::ranges::lower_bound(all, first_, {}, &KeyEntry::Item::revision);
  auto item = first;
  for (; item != all.end() && item->main < end_; ++item) {
    if (!(item->tombstone ? filter_.no_delete : filter_.no_put))
      changes_.push_back(item->revision());
    if (changes_.size() >= 2 * std::max(kKeptChanges, kept_)) keep_first_changes();
    // Skipped changes also take time under the lock.
    if (std::cmp_equal(item - first, kKeptChanges)) end_ = std::min(end_, item->main + 1);
  }
  return static_cast<std::size_t>(item - first);
}

void ChangeSearch::keep_first_changes() {
  const auto last = changes_.begin() + kKeptChanges;
  std::ranges::nth_element(changes_, last);
  end_ = std::min(end_, last->main + 1);
  std::erase_if(changes_, [this](Revision change) { return change.main >= end_; });
  kept_ = changes_.size();
}

}  // namespace truss::mvcc
