#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "truss/mvcc/watch.h"

namespace truss::mvcc {

struct Watcher;

/// Watchers of one stream and one range that want the same: a change is told to them all at once,
/// however many they are.
/// Thread: guarded by the hub's lock.
class WatchBroadcast {
 public:
  struct Kind {
    std::uint64_t stream = 0;
    std::int64_t from = 0;     ///< the first revision that they want
    std::uint32_t wishes = 0;  ///< Watcher::wishes
    auto operator<=>(const Kind&) const = default;
  };
  WatchBroadcast(Kind its_kind, std::uint64_t its_serial) : kind(its_kind), serial(its_serial) {}

  void add(Watcher& watcher);
  void remove(Watcher& watcher);
  bool empty() const { return watchers_.empty(); }
  Watcher& front() const { return *watchers_.front(); }
  /// In the order in which they were added, but for removals.
  const std::vector<Watcher*>& watchers() const { return watchers_; }
  /// What they all get, as a response for the first, and the others.
  WatchResponse response(std::int64_t revision, const EventList& events);

  const Kind kind;
  const std::uint64_t serial;  ///< in the order in which they came to be

 private:
  std::vector<Watcher*> watchers_;
  SharedList<std::int64_t> others_;  ///< ids of all but the first
  bool stale_ = false;               ///< others_ is to be made anew
};

}  // namespace truss::mvcc
