#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "watch/watch_hub.h"

/// Delivers writes to the synced watchers. Each event is built once, including its previous value.
/// The events of entries that are applied together reach a watcher in one response.
namespace truss::mvcc {
namespace {

/// Gathered events are sent once they reach this size, which is far below the default 4 MiB message
/// limit of gRPC clients.
constexpr std::size_t kMaxGatheredBytes = 128 << 10;
/// Previous values are read immediately, because the next entry may be a compaction. That blocks
/// writers, so once a revision's events exceed this size, the remaining values are read when the
/// response is sent.
constexpr std::size_t kMaxReadBytes = 4 << 20;

}  // namespace

void WatchHub::publish(const std::function<void()>& make_visible, std::span<const Change> changes,
                       std::int64_t revision) {
  std::lock_guard lock(mutex_);
  make_visible();
  if (synced_.empty() || down_) return;
  for (const Change& change : changes) gather(change, revision, gathered_.bytes < kMaxReadBytes);
  if (!gathering_ || gathered_.bytes >= kMaxGatheredBytes) offer_gathered();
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
    // A value written in the same revision is not a previous value. Only a nested transaction can
    // cause this case.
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
  // Consecutive broadcasts usually match the same events, in which case they share one list.
  EventList list;
  std::span<const Hit> listed;
  bool with_previous = false;
  for (auto first = all.hits.begin(); first != all.hits.end();) {
    WatchBroadcast& broadcast = *first->broadcast;
    const auto last = std::find_if(first, all.hits.end(),
                                   [&](const Hit& hit) { return hit.broadcast != &broadcast; });
    const std::span<const Hit> hits(std::exchange(first, last), last);
    if (broadcast.front().prev_kv != with_previous ||
        !std::ranges::equal(hits, listed, {}, &Hit::event, &Hit::event)) {
      listed = hits;
      with_previous = broadcast.front().prev_kv;
      std::vector<Event> events;
      events.reserve(hits.size());
      for (const Hit& hit : hits) {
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
  // copied, because removing the last watcher destroys the broadcast.
  const std::vector<Watcher*> slow = broadcast.watchers();
  for (Watcher* watcher : slow) {
    synced_.remove(*watcher);
    watcher->next_revision = source_->current_revision() + 1;
    hold(*watcher, events, revision);
  }
}

}  // namespace truss::mvcc
