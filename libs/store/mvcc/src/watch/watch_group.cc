#include "watch/watch_group.h"

#include <algorithm>
#include <utility>

/// A broadcast is the identical watches of one stream. A group is the live broadcasts of all
/// streams that have the same filter. `index_` maps a key range to its groups (Variants), which
/// differ in their options.
namespace truss::mvcc {

void WatchGroups::add(WatchBroadcast& broadcast) {
  const WatchFilter& filter = broadcast.filter;
  Variants& variants = index_.at(filter.key, filter.end);
  const auto same = std::find_if(variants.begin(), variants.end(),
                                 [&](const auto& group) { return group->filter == filter; });
  if (same != variants.end()) {
    broadcast.group = *same;
  } else {
    broadcast.group = variants.emplace_back(std::make_shared<WatchGroup>());
    broadcast.group->filter = filter;
    broadcast.group->serial = next_serial_++;
  }
  broadcast.place = broadcast.group->broadcasts.size();
  broadcast.group->broadcasts.push_back(&broadcast);
}

/// Takes constant time, because one write may remove thousands of broadcasts. An emptied group
/// therefore stays in the index until prune().
void WatchGroups::remove(WatchBroadcast& broadcast) {
  std::shared_ptr<WatchGroup> group = std::move(broadcast.group);
  std::vector<WatchBroadcast*>& broadcasts = group->broadcasts;
  broadcasts[broadcast.place] = broadcasts.back();
  broadcasts.back()->place = broadcast.place;
  broadcasts.pop_back();
  if (broadcasts.empty()) emptied_.push_back(std::move(group));
}

void WatchGroups::prune(std::size_t limit) {
  for (; limit > 0 && !emptied_.empty(); --limit) {
    const std::shared_ptr<WatchGroup> group = std::move(emptied_.front());
    emptied_.pop_front();
    // The group may have been refilled, or listed twice and already removed from the index.
    if (!group->broadcasts.empty() || !std::exchange(group->is_indexed, false)) continue;
    Variants& variants = index_.at(group->filter.key, group->filter.end);
    variants.erase(std::find(variants.begin(), variants.end(), group));
    if (variants.empty()) index_.erase(group->filter.key, group->filter.end);
  }
}

}  // namespace truss::mvcc
