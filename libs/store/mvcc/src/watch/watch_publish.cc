#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "watch/watch_hub.h"

/// From a write to the synced watchers. An event is made once, with its old value; the events of
/// entries that are applied together reach a watcher as one response.
namespace truss::mvcc {
namespace {

/// Once so much is gathered it goes out. Far below the 4 MiB that gRPC clients take by default.
constexpr std::size_t kMostGatheredBytes = 128 << 10;
/// Old values are read at once, as the next entry may be a compaction. Writers wait meanwhile, so
/// beyond this much of one revision they are read when the response is sent.
constexpr std::size_t kMostReadBytes = 4 << 20;

}  // namespace

void WatchHub::publish(const std::function<void()>& make_visible, std::span<const Change> changes,
                       std::int64_t revision) {
  std::lock_guard lock(mutex_);
  make_visible();
  if (synced_.empty() || down_) return;
  for (const Change& change : changes) gather(change, revision, gathered_.bytes < kMostReadBytes);
  if (!gathering_ || gathered_.bytes >= kMostGatheredBytes) offer_gathered();
}

void WatchHub::set_gathering(bool on) {
  std::lock_guard lock(mutex_);
  gathering_ = on;
  offer_gathered();
}

void WatchHub::gather(const Change& change, std::int64_t revision, bool may_read) {
  auto event =
      make_event({{revision, 0}, change.tombstone, {}, change.record.view(), change.record});
  TRUSS_CHECK(event.has_value());
  const std::size_t hits_before = gathered_.hits.size();
  bool with_previous = false;
  synced_.match(event->kv->key, [&](WatchBroadcast& broadcast) {
    if (broadcast.kind.from > revision || !broadcast.front().wants(*event)) return;
    gathered_.hits.push_back({&broadcast, gathered_.events.size()});
    with_previous = with_previous || broadcast.front().prev_kv;
  });
  if (gathered_.hits.size() == hits_before) return;
  if (with_previous && may_read && change.previous) {
    // What the same revision has put is no old value; only a nested txn gets here.
    if (change.previous->main < revision) event->prev_kv = source_->record_at(*change.previous);
  }
  gathered_.bytes += event->size_bytes();
  gathered_.events.push_back(*std::move(event));
}

void WatchHub::offer_gathered() {
  if (gathered_.hits.empty() || down_) return;
  Gathered all = std::exchange(gathered_, {});
  const auto by_broadcast = [](const Hit& a, const Hit& b) {
    return a.broadcast->serial < b.broadcast->serial;
  };
  if (!std::ranges::is_sorted(all.hits, by_broadcast))
    std::ranges::stable_sort(all.hits, by_broadcast);
  // Neighbours most often want the same, and then share one list.
  EventList list;
  std::span<const Hit> listed;
  bool with_previous = false;
  for (auto first = all.hits.begin(); first != all.hits.end();) {
    WatchBroadcast& broadcast = *first->broadcast;
    const auto last = std::find_if(first, all.hits.end(),
                                   [&](const Hit& hit) { return hit.broadcast != &broadcast; });
    const std::span<const Hit> wanted(std::exchange(first, last), last);
    if (broadcast.front().prev_kv != with_previous ||
        !std::ranges::equal(wanted, listed, {}, &Hit::event, &Hit::event)) {
      listed = wanted;
      with_previous = broadcast.front().prev_kv;
      std::vector<Event> events;
      events.reserve(wanted.size());
      for (const Hit& hit : wanted) {
        const Event& event = all.events[hit.event];
        events.push_back({event.type, event.kv, with_previous ? event.prev_kv : std::nullopt});
      }
      list = std::move(events);
    }
    offer(broadcast, list);
  }
}

void WatchHub::offer(WatchBroadcast& broadcast, const EventList& events) {
  const std::int64_t revision = events.back().kv->mod_revision;
  WatchResponse response = broadcast.response(revision, events);
  if (broadcast.front().stream->queue->offer(response, false)) {
    events_total_ += events.size() * broadcast.watchers().size();
    return;
  }
  const std::vector<Watcher*> slow = broadcast.watchers();  // it ends with the last one's removal
  for (Watcher* watcher : slow) {
    synced_.remove(*watcher);
    watcher->next_revision = source_->current_revision() + 1;
    hold(*watcher, events, revision);
  }
}

}  // namespace truss::mvcc
