#pragma once

#include <absl/container/btree_set.h>

#include <array>
#include <compare>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "truss/mvcc/watch.h"

/// The watches of one stream. Thread: all of this is guarded by the hub's lock.
namespace truss::mvcc {

class CoalescedWatch;
struct WatchGroup;
struct WatchStreamState;

/// Selects the events of a watch.
struct WatchFilter {
  std::string key;
  std::string end;
  bool no_put = false;
  bool no_delete = false;
  bool prev_kv = false;

  bool wants(const Event& event) const {
    return event.type == Event::Type::kPut ? !no_put : !no_delete;
  }
  auto operator<=>(const WatchFilter&) const = default;
};

/// Events for one response, and their total Event::size_bytes().
struct SizedEvents {
  SizedEvents() = default;
  explicit SizedEvents(std::vector<Event> events);
  EventList list;
  std::size_t bytes = 0;
};

/// The memory of a watcher: its node in the stream's map, and its places in its coalesced watch's
/// lists.
inline constexpr std::size_t kWatcherBytes = 112;
/// Returns the memory of a coalesced watch with its group and its index entry, which each copy the
/// keys.
inline std::size_t coalesced_watch_memory(ByteView key, ByteView end) {
  return 560 + 3 * (key.size() + end.size());
}

struct Watcher {
  std::int64_t id = 0;
  std::int64_t start_revision = 0;
  CoalescedWatch* coalesced = nullptr;
  std::size_t place = 0;  ///< its index in the coalesced watch's lists
};

enum class WatchState : std::uint8_t {
  // These three wait for a replay from history, each in its own queue.
  kJustBehind,
  kBehind,
  kFarBehind,
  kReplaying,
  kLive,   ///< it gets each revision when that is published; etcd calls this synced
  kEnded,  ///< a compaction has canceled it, and its IDs stay taken
};
inline constexpr std::size_t kReplayQueues = 3;
inline constexpr std::size_t kWatchStates = 6;

/// The watches of one stream that get the same responses. They change their state together, so the
/// cost of a write, of a full queue or of a replay does not depend on how many they are.
class CoalescedWatch {
 public:
  /// This bounds the time that it takes to merge two coalesced watches or to list their IDs.
  static constexpr std::size_t kMaxWatchers = 4096;

  CoalescedWatch(WatchStreamState& owner, std::uint64_t number, WatchFilter selection)
      : stream(owner), serial(number), filter(std::move(selection)) {}

  void add(Watcher& watcher);
  void remove(Watcher& watcher);
  /// Moves all watchers of `other` here.
  void absorb(CoalescedWatch& other);
  std::size_t size() const { return ids_.size(); }
  /// Returns a response without events for all watchers.
  WatchResponse response(std::int64_t revision);

  WatchStreamState& stream;
  const std::uint64_t serial;  ///< never used again, unlike the address
  const WatchFilter filter;
  bool fragment = false;
  bool progress_notify = false;
  /// The first revision that the coalesced watch has not been offered. This is not updated while it
  /// is live.
  std::int64_t next_revision = 0;

  WatchState state = WatchState::kEnded;
  std::list<CoalescedWatch>::iterator position;  ///< in the stream's list for `state`
  std::shared_ptr<WatchGroup> group;             ///< set while the coalesced watch is live
  std::size_t place = 0;                         ///< its index in `group`

 private:
  std::vector<Watcher*> watchers_;
  std::vector<std::int64_t> ids_;    ///< the IDs of `watchers_`
  SharedList<std::int64_t> others_;  ///< all of `ids_` but the first, unless `stale_`
  bool stale_ = false;
};

/// For each kind of watch, the coalesced watch that a new watch or another coalesced watch may
/// join.
class JoinableWatches {
 public:
  /// Returns the entry that has the filter and the options of `like`, or null.
  CoalescedWatch* find(CoalescedWatch& like) const;
  /// Replaces the entry of the same kind.
  void put(CoalescedWatch& coalesced);
  /// Does nothing unless `coalesced` itself is the entry.
  void erase(CoalescedWatch& coalesced);

 private:
  struct ByKind {
    bool operator()(const CoalescedWatch* a, const CoalescedWatch* b) const;
  };
  absl::btree_set<CoalescedWatch*, ByKind> entries_;
};

struct WatchStreamState {
  std::list<CoalescedWatch>& in(WatchState state) {
    return coalesced_watches.at(static_cast<std::size_t>(state));
  }

  std::uint64_t id = 0;
  std::shared_ptr<WatchQueue> queue;  ///< null once the stream is closed
  std::map<std::int64_t, Watcher> watchers;
  std::array<std::list<CoalescedWatch>, kWatchStates> coalesced_watches;
  /// Candidates for merging. A coalesced watch may have changed its state since it was put here.
  JoinableWatches joinable_live;
  JoinableWatches joinable_behind;
  absl::btree_multiset<std::int64_t> start_revisions;  ///< of the watchers that have one
  std::size_t coalesced_watch_bytes = 0;               ///< the sum of coalesced_watch_memory()
  std::int64_t next_id = 0;
  std::array<bool, kReplayQueues> waits_in_replay_queue{};
  bool waits_for_retry = false;
};

}  // namespace truss::mvcc
