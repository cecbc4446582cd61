#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <compare>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bytes_hash.h"
#include "index/key_index.h"
#include "watch/watch_broadcast.h"

namespace truss::mvcc {

/// Watchers by what they watch, so that a changed key finds its watchers at once: single keys in a
/// hash map, ranges cut at their borders into elementary intervals. Those that get the same come as
/// one WatchBroadcast.
/// Thread: guarded by the hub's lock.
class WatcherSet {
 public:
  /// `from`: the first revision that it wants; 0: all that come.
  void add(Watcher& watcher, std::int64_t from = 0);
  /// Absent is fine. Ends its broadcast if that was the last of it.
  void remove(Watcher& watcher);
  bool empty() const { return count_ == 0; }
  std::size_t size() const { return count_; }

  /// Calls visit(broadcast) for each whose range holds `key`.
  template <class Visit>
  void match(ByteView key, Visit&& visit) const {
    if (const auto it = singles_.find(key); it != singles_.end())
      for (const auto& broadcast : it->second.broadcasts) visit(*broadcast);
    auto interval = intervals_.upper_bound(key);
    if (interval == intervals_.begin()) return;
    for (const Group* group : std::prev(interval)->second.groups)
      for (const auto& broadcast : group->broadcasts) visit(*broadcast);
  }

 private:
  struct ByKind {
    using is_transparent = void;
    static const WatchBroadcast::Kind& of(const std::unique_ptr<WatchBroadcast>& a) {
      return a->kind;
    }
    static const WatchBroadcast::Kind& of(const WatchBroadcast::Kind& kind) { return kind; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return of(a) < of(b);
    }
  };
  /// All watchers of the same key or range.
  struct Group {
    absl::btree_set<std::unique_ptr<WatchBroadcast>, ByKind> broadcasts;
  };
  /// From its border to the next one the same ranges hold every key.
  struct Interval {
    std::vector<Group*> groups;
    int borders = 0;  ///< ranges that start or end at its border
  };
  using RangeKey = std::pair<std::string, std::string>;

  Group& group_of(const Watcher& watcher);
  Group& make_range(const RangeKey& range);
  void drop_range(const RangeKey& range);
  Interval& add_border(const std::string& key);
  void drop_border(const std::string& key);
  template <class Visit>
  void for_intervals(const RangeKey& range, Visit&& visit);

  BytesMap<Group> singles_;
  absl::flat_hash_map<RangeKey, std::unique_ptr<Group>> ranges_;
  absl::btree_map<std::string, Interval, std::less<>> intervals_;
  std::size_t count_ = 0;
  std::uint64_t next_broadcast_ = 0;
};

}  // namespace truss::mvcc
