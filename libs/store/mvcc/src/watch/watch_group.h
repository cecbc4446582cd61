#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "watch/coalesced_watch.h"
#include "watch/key_range_map.h"

namespace truss::mvcc {

/// The live coalesced watches of all streams that have the same filter, so that a change is matched
/// once for all of them.
struct WatchGroup {
  WatchFilter filter;
  std::uint64_t serial = 0;  ///< in the order of creation
  std::vector<CoalescedWatch*> coalesced_watches;
  absl::InlinedVector<std::uint32_t, 4>
      gathered;            ///< indexes of its events in the hub's list of unsent events
  bool is_indexed = true;  ///< false once prune() has removed it
};

/// Finds the groups that watch a key.
///
/// A write may suspend thousands of coalesced watches, so removing a coalesced watch takes constant
/// time and leaves an empty group in the index. prune() removes such groups later.
/// Thread: guarded by the hub's lock.
class WatchGroups {
 public:
  void add(CoalescedWatch& coalesced);
  void remove(CoalescedWatch& coalesced);
  /// Removes up to `limit` groups that have become empty.
  void prune(std::size_t limit);
  /// Hides a group from match(). show() must follow before any other change of the groups.
  void hide(const std::shared_ptr<WatchGroup>& group);
  void show(std::shared_ptr<WatchGroup> group);
  bool needs_pruning() const { return !emptied_.empty(); }
  bool empty() const { return index_.empty(); }

  /// Calls visit(shared_ptr<WatchGroup>) for each group with coalesced watches that wants `event`.
  template <class Visit>
  void match(const Event& event, Visit&& visit) const {
    index_.match(event.kv->key, [&](const Variants& variants) {
      for (const auto& group : variants) {
        if (!group->coalesced_watches.empty() && group->filter.wants(event)) visit(group);
      }
    });
  }

 private:
  /// The groups of one key range, which differ in their options.
  using Variants = absl::InlinedVector<std::shared_ptr<WatchGroup>, 1>;

  KeyRangeMap<Variants> index_;
  std::deque<std::shared_ptr<WatchGroup>> emptied_;
  std::uint64_t next_serial_ = 0;
};

}  // namespace truss::mvcc
