#include "watch/watch_group.h"

#include <algorithm>
#include <utility>

/// `index_` maps a key range to its groups (Variants), which differ in their options.
namespace truss::mvcc {

void WatchGroups::add(CoalescedWatch& coalesced) {
  const WatchFilter& filter = coalesced.filter;
  Variants& variants = index_.at(filter.key, filter.end);
  const auto same = std::find_if(variants.begin(), variants.end(),
                                 [&](const auto& group) { return group->filter == filter; });
  if (same != variants.end()) {
    coalesced.group = *same;
  } else {
    coalesced.group = variants.emplace_back(std::make_shared<WatchGroup>());
    coalesced.group->filter = filter;
    coalesced.group->serial = next_serial_++;
  }
  coalesced.place = coalesced.group->coalesced_watches.size();
  coalesced.group->coalesced_watches.push_back(&coalesced);
}

/// Takes constant time, because one write may remove thousands of coalesced watches. An emptied
/// group therefore stays in the index until prune().
void WatchGroups::remove(CoalescedWatch& coalesced) {
  std::shared_ptr<WatchGroup> group = std::move(coalesced.group);
  std::vector<CoalescedWatch*>& coalesced_watches = group->coalesced_watches;
  coalesced_watches[coalesced.place] = coalesced_watches.back();
  coalesced_watches.back()->place = coalesced.place;
  coalesced_watches.pop_back();
  if (coalesced_watches.empty()) emptied_.push_back(std::move(group));
}

void WatchGroups::prune(std::size_t limit) {
  for (; limit > 0 && !emptied_.empty(); --limit) {
    const std::shared_ptr<WatchGroup> group = std::move(emptied_.front());
    emptied_.pop_front();
    // The group may have been refilled, or listed twice and already removed from the index.
    if (!group->coalesced_watches.empty() || !std::exchange(group->is_indexed, false)) continue;
    hide(group);
  }
}

void WatchGroups::hide(const std::shared_ptr<WatchGroup>& group) {
  Variants& variants = index_.at(group->filter.key, group->filter.end);
  variants.erase(std::find(variants.begin(), variants.end(), group));
  if (variants.empty()) index_.erase(group->filter.key, group->filter.end);
}

void WatchGroups::show(std::shared_ptr<WatchGroup> group) {
  Variants& variants = index_.at(group->filter.key, group->filter.end);
  variants.push_back(std::move(group));
}

}  // namespace truss::mvcc
