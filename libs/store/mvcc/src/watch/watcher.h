#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "truss/mvcc/watch.h"
#include "watch/watcher_set.h"

namespace truss::mvcc {

struct WatchStreamState;

/// One watch. It is in exactly one of three places: the synced set, the unsynced list, or (with
/// events its queue had no room for) the victims. One that a compaction has ended is in none.
struct Watcher {
  WatchStreamState* stream = nullptr;
  std::uint64_t serial = 0;  ///< never used again, unlike the address
  std::int64_t id = 0;
  std::string key;
  std::string end;
  std::int64_t start_revision = 0;
  std::int64_t next_revision = 0;  ///< the first one it has not been offered yet; unless synced
  bool no_put = false;
  bool no_delete = false;
  bool prev_kv = false;
  bool fragment = false;
  bool progress_notify = false;

  /// Of a victim.
  struct Held {
    EventList events;
    std::int64_t revision = 0;
  };
  std::optional<Held> held;
  WatcherSet* set = nullptr;  ///< where WatcherSet::add put it
  WatchBroadcast* broadcast = nullptr;
  std::size_t place = 0;

  bool wants(const Event& event) const {
    return event.type == Event::Type::kPut ? !no_put : !no_delete;
  }
  std::uint32_t wishes() const {
    return std::uint32_t{no_put} | std::uint32_t{no_delete} << 1 | std::uint32_t{prev_kv} << 2 |
           std::uint32_t{fragment} << 3 | std::uint32_t{progress_notify} << 4;
  }
  /// True if `other`, at the same place in history, gets the same events.
  bool watches_like(const Watcher& other) const {
    return key == other.key && end == other.end && no_put == other.no_put &&
           no_delete == other.no_delete;
  }
  WatchResponse response(std::int64_t revision) const {
    WatchResponse out;
    out.watch_id = id;
    out.revision = revision;
    out.prev_kv = prev_kv;
    out.fragment = fragment;
    out.progress_notify = progress_notify;
    return out;
  }
};

struct WatchStreamState {
  std::uint64_t id = 0;
  std::shared_ptr<WatchQueue> queue;
  std::map<std::int64_t, std::unique_ptr<Watcher>> watchers;
  std::int64_t next_id = 0;
  std::size_t group = 0;  ///< its last one in the WatchBatch under way, if that is of this stream
};

}  // namespace truss::mvcc
