#include "watch/watch_broadcast.h"

#include "watch/watcher.h"

namespace truss::mvcc {

void WatchBroadcast::add(Watcher& watcher) {
  watcher.broadcast = this;
  watcher.place = watchers_.size();
  watchers_.push_back(&watcher);
  stale_ = true;
}

void WatchBroadcast::remove(Watcher& watcher) {
  watchers_[watcher.place] = watchers_.back();
  watchers_[watcher.place]->place = watcher.place;
  watchers_.pop_back();
  watcher.broadcast = nullptr;
  stale_ = true;
}

WatchResponse WatchBroadcast::response(std::int64_t revision, const EventList& events) {
  if (stale_ && watchers_.size() > 1) {
    std::vector<std::int64_t> ids;
    ids.reserve(watchers_.size() - 1);
    for (std::size_t i = 1; i < watchers_.size(); ++i) ids.push_back(watchers_[i]->id);
    others_ = std::move(ids);
  } else if (stale_) {
    others_ = {};
  }
  stale_ = false;
  WatchResponse out = front().response(revision);
  out.others = others_;
  out.events = events;
  return out;
}

}  // namespace truss::mvcc
