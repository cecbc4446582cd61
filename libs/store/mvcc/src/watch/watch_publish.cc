#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/debug_check.h"
#include "watch/watch_hub.h"

/// Delivers writes to the live watchers. gather() builds each event once, including its previous
/// value, and notes which groups want it. offer_gathered() then gives each group its events. While
/// `gathering_` is set, that step is delayed, so the events of entries that are applied together
/// reach a stream's queue as one batch, and its client in one write.
namespace truss::mvcc {
namespace {

/// Gathered events are sent once they reach this size.
constexpr std::size_t kMaxGatheredBytes = 128 << 10;
/// Previous values are read immediately, because the next entry may be a compaction. That blocks
/// writers, so once a revision's events exceed this size, the remaining values are read when the
/// response is sent.
constexpr std::size_t kMaxReadBytes = 4 << 20;
/// Gathered events are also sent once groups have matched them this often. A single revision that
/// exceeds kMaxMatches, such as a large deletion under many overlapping ranges, is left to replays.
constexpr std::size_t kMaxGatheredMatches = 16 << 10;
constexpr std::size_t kMaxMatches = 64 << 10;
/// An event that so few groups want is always gathered, because that costs about as much as its
/// write.
constexpr std::size_t kFewGroups = 8;

SizedEvents select_events(const std::vector<Event>& all, const WatchGroup& group) {
  std::vector<Event> events;
  events.reserve(group.gathered.size());
  for (const std::uint32_t index : group.gathered) {
    const Event& event = all[index];
    events.push_back({event.type, event.kv, group.filter.prev_kv ? event.prev_kv : std::nullopt});
  }
  return SizedEvents(std::move(events));
}

SizedEvents events_from(const SizedEvents& events, std::int64_t revision) {
  const auto is_earlier = [&](const Event& event) { return event.kv->mod_revision < revision; };
  const Event* first = std::partition_point(events.list.begin(), events.list.end(), is_earlier);
  return SizedEvents(std::vector<Event>(first, events.list.end()));
}

}  // namespace

void WatchHub::publish(const std::function<void()>& make_visible, std::span<const Change> changes,
                       std::int64_t revision) {
  const Lock lock = lock_for_writer();
  make_visible();
  if (live_.empty() || down_) return;
  TRUSS_DCHECK(source_->current_revision() == revision, "an invisible revision would be sent");
  TRUSS_DCHECK(gathered_.events.empty() || gathered_.events.back().kv->mod_revision < revision,
               "revisions would be sent out of order");
  for (const Change& change : changes) gather(change, revision, gathered_.bytes < kMaxReadBytes);
  if (!gathering_ || gathered_.bytes >= kMaxGatheredBytes ||
      gathered_.matches >= kMaxGatheredMatches)
    offer_gathered();
}

void WatchHub::set_gathering(bool on) {
  const Lock lock = lock_for_writer();
  gathering_ = on;
  offer_gathered();
}

void WatchHub::gather(const Change& change, std::int64_t revision, bool may_read) {
  auto event =
      make_event({{revision, 0}, change.tombstone, {}, change.record.view(), change.record});
  TRUSS_CHECK(event.has_value());
  std::size_t matches = 0;
  bool with_previous = false;
  live_.match(*event, [&](const std::shared_ptr<WatchGroup>& group) {
    if (group->gathered.empty()) gathered_.groups.push_back(group);
    group->gathered.push_back(static_cast<std::uint32_t>(gathered_.events.size()));
    with_previous = with_previous || group->filter.prev_kv;
    ++matches;
  });
  if (matches == 0) return;
  if (with_previous && may_read && change.previous) {
    // A value written in the same revision is not a previous value. Only a nested transaction can
    // cause this case.
    if (change.previous->main < revision) event->prev_kv = source_->record_at(*change.previous);
  }
  gathered_.bytes += event->size_bytes();
  gathered_.events.push_back(*std::move(event));
  gathered_.matches += matches;
  if (gathered_.matches > kMaxMatches && matches > kFewGroups)
    leave_to_replay(gathered_.events.back());
}

/// The groups that want `event` get none of the gathered events, and catch up from history instead.
void WatchHub::leave_to_replay(const Event& event) {
  live_.match(event, [&](const std::shared_ptr<WatchGroup>& group) {
    const std::int64_t first = gathered_.events[group->gathered.front()].kv->mod_revision;
    while (!group->coalesced_watches.empty()) {
      CoalescedWatch& coalesced = *group->coalesced_watches.back();
      coalesced.next_revision = std::max(coalesced.next_revision, first);
      fall_behind(coalesced, event.kv->mod_revision);
    }
  });
  live_.prune(SIZE_MAX);  // The revision's other events would visit each empty group.
}

void WatchHub::offer_gathered() {
  if (gathered_.groups.empty() || down_) return;
  Gathered all = std::exchange(gathered_, {});
  if (!std::ranges::is_sorted(all.groups, {}, &WatchGroup::serial))
    std::ranges::sort(all.groups, {}, &WatchGroup::serial);
  // Consecutive groups often match the same events, in which case they share one list.
  SizedEvents events;
  const WatchGroup* listed = nullptr;
  for (const auto& group : all.groups) {
    if (group->coalesced_watches.empty()) continue;
    if (listed == nullptr || listed->filter.prev_kv != group->filter.prev_kv ||
        listed->gathered != group->gathered) {
      listed = group.get();
      events = select_events(all.events, *group);
    }
    list_deliveries(*group, events);
  }
  // A stream gets all its events in one step, so that it can send them in revision order.
  const auto stream_of = [](const Delivery& delivery) { return delivery.coalesced->stream.id; };
  if (!std::ranges::is_sorted(deliveries_, {}, stream_of))
    std::ranges::stable_sort(deliveries_, {}, stream_of);
  for (std::span<const Delivery> rest = deliveries_; !rest.empty();) {
    std::size_t count = 1;
    while (count < rest.size() && stream_of(rest[count]) == stream_of(rest.front())) ++count;
    offer_to_stream(rest.first(count));
    rest = rest.subspan(count);
  }
  deliveries_.clear();
  for (const auto& group : all.groups) group->gathered.clear();
  if (live_.needs_pruning()) schedule_cleanup();
}

void WatchHub::list_deliveries(WatchGroup& group, const SizedEvents& events) {
  const std::int64_t revision = events.list.back().kv->mod_revision;
  for (CoalescedWatch* coalesced : group.coalesced_watches) {
    // Skip closed streams, and watches that start at a later revision.
    if (coalesced->stream.queue == nullptr || coalesced->next_revision > revision) continue;
    const bool starts_later = coalesced->next_revision > events.list.front().kv->mod_revision;
    deliveries_.push_back(
        {coalesced, starts_later ? events_from(events, coalesced->next_revision) : events});
  }
}

/// If the events do not fit into the queue, their coalesced watches get them from history.
void WatchHub::offer_to_stream(std::span<const Delivery> deliveries) {
  for (const Delivery& delivery : deliveries) {
    const EventList& events = delivery.events.list;
    TRUSS_DCHECK(delivery.coalesced->state == WatchState::kLive,
                 "a live event would overtake a replay");
    TRUSS_DCHECK(events.front().kv->mod_revision >= delivery.coalesced->next_revision,
                 "a watch would get an event from before its next revision");
    WatchResponse& response =
        responses_.emplace_back(delivery.coalesced->response(events.back().kv->mod_revision));
    response.events = events;
    response.event_bytes = delivery.events.bytes;
  }
  const bool is_queued = deliveries.front().coalesced->stream.queue->offer_live(responses_);
  for (std::size_t i = 0; i < deliveries.size(); ++i) {
    CoalescedWatch& coalesced = *deliveries[i].coalesced;
    if (is_queued) {
      events_total_ += deliveries[i].events.list.size() * coalesced.size();
      continue;
    }
    coalesced.next_revision = responses_[i].events.front().kv->mod_revision;
    fall_behind(coalesced, source_->current_revision());
  }
  responses_.clear();
}

}  // namespace truss::mvcc
