#include "watch/coalesced_watch.h"

#include <tuple>
#include <utility>

/// One WatchResponse serves all watchers of a CoalescedWatch: `watch_id` is the first ID, and
/// `others` the rest, which is cached until it is `stale_`. JoinableWatches keeps, for each kind of
/// watch, the one coalesced watch that others may merge into.
namespace truss::mvcc {

SizedEvents::SizedEvents(std::vector<Event> events) : list(std::move(events)) {
  for (const Event& event : list) bytes += event.size_bytes();
}

void CoalescedWatch::add(Watcher& watcher) {
  watcher.coalesced = this;
  watcher.place = watchers_.size();
  watchers_.push_back(&watcher);
  ids_.push_back(watcher.id);
  stale_ = true;
}

void CoalescedWatch::remove(Watcher& watcher) {
  watchers_[watcher.place] = watchers_.back();
  ids_[watcher.place] = ids_.back();
  watchers_.back()->place = watcher.place;
  watchers_.pop_back();
  ids_.pop_back();
  stale_ = true;
}

void CoalescedWatch::absorb(CoalescedWatch& other) {
  for (Watcher* watcher : other.watchers_) add(*watcher);
  other.watchers_.clear();
  other.ids_.clear();
}

WatchResponse CoalescedWatch::response(std::int64_t revision) {
  if (std::exchange(stale_, false)) {
    others_ = {};
    if (size() > 1) others_ = std::vector<std::int64_t>(ids_.begin() + 1, ids_.end());
  }
  WatchResponse out;
  out.watch_id = ids_.front();
  out.others = others_;
  out.revision = revision;
  out.prev_kv = filter.prev_kv;
  out.fragment = fragment;
  out.progress_notify = progress_notify;
  return out;
}

bool JoinableWatches::ByKind::operator()(const CoalescedWatch* a, const CoalescedWatch* b) const {
  return std::tie(a->filter, a->fragment, a->progress_notify) <
         std::tie(b->filter, b->fragment, b->progress_notify);
}

CoalescedWatch* JoinableWatches::find(CoalescedWatch& like) const {
  const auto it = entries_.find(&like);
  return it == entries_.end() ? nullptr : *it;
}

void JoinableWatches::put(CoalescedWatch& coalesced) {
  const auto [it, is_new] = entries_.insert(&coalesced);
  if (!is_new && *it != &coalesced) entries_.insert(entries_.erase(it), &coalesced);
}

void JoinableWatches::erase(CoalescedWatch& coalesced) {
  const auto it = entries_.find(&coalesced);
  if (it != entries_.end() && *it == &coalesced) entries_.erase(it);
}

}  // namespace truss::mvcc
