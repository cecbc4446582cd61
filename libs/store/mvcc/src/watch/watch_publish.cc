#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/debug_check.h"
#include "watch/event_selection.h"
#include "watch/watch_hub.h"

/// Delivers writes to the live watchers. gather() builds each event once, including its previous
/// value, and notes which groups want it. offer_gathered() then gives each group its events. While
/// `gathering_` is set, that step is delayed, so the events of entries that are applied together
/// reach a stream's queue as one batch, and its client in one write.
///
/// Neither the writer's time nor the memory may grow with the product of a revision's events and
/// the ranges that overlap on them. Such groups are therefore not matched one by one. They
/// all get one list of events, and each gets a selection that its streams apply when they send it.
namespace truss::mvcc {
namespace {

/// Gathered events are sent once they reach this size.
constexpr std::size_t kMaxGatheredBytes = 128 << 10;
/// Previous values are read immediately, because the next entry may be a compaction. That blocks
/// writers, so once a revision's events exceed this size, the remaining values are read when the
/// response is sent.
constexpr std::size_t kMaxReadBytes = 4 << 20;
/// Gathered events are also sent once groups have matched them this often. In a single revision
/// that exceeds kMaxMatches, such as a large deletion, overlapping groups share their events.
constexpr std::size_t kMaxGatheredMatches = 16 << 10;
constexpr std::size_t kMaxMatches = 64 << 10;
/// An event that so few groups want is always gathered, because that costs about as much as its
/// write.
constexpr std::size_t kFewGroups = 8;

SizedEvents copy_events(const std::vector<Event>& all, std::span<const std::uint32_t> indexes,
                        bool prev_kv) {
  std::vector<Event> events;
  events.reserve(indexes.size());
  for (const std::uint32_t index : indexes) {
    const Event& event = all[index];
    events.push_back({event.type, event.kv, prev_kv ? event.prev_kv : std::nullopt});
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
  if (Overlap* overlap = gathered_.overlap.get();
      overlap != nullptr && overlap->ranges.contains(event->kv->key)) {
    overlap->gathered.push_back(static_cast<std::uint32_t>(gathered_.events.size()));
    with_previous = with_previous || overlap->wants_previous;
  } else if (matches == 0) {
    return;
  }
  if (with_previous && may_read && change.previous) {
    // A value written in the same revision is not a previous value. Only a nested transaction can
    // cause this case.
    if (change.previous->main < revision) event->prev_kv = source_->record_at(*change.previous);
  }
  gathered_.bytes += event->size_bytes();
  gathered_.events.push_back(*std::move(event));
  gathered_.matches += matches;
  if (gathered_.matches > kMaxMatches && matches > kFewGroups)
    add_to_overlap(gathered_.events.back());
}

/// Moves the groups whose ranges want `event` to the overlap, for all events of its revision.
void WatchHub::add_to_overlap(const Event& event) {
  if (gathered_.overlap == nullptr) gathered_.overlap = std::make_unique<Overlap>();
  Overlap& overlap = *gathered_.overlap;
  const std::size_t known = overlap.groups.size();
  live_.match(event, [&](const std::shared_ptr<WatchGroup>& group) {
    if (!group->filter.end.empty()) overlap.groups.push_back(group);
  });
  for (const auto& group : std::span(overlap.groups).subspan(known)) {
    live_.hide(group);
    overlap.ranges.at(group->filter.key, group->filter.end) = true;
    overlap.wants_previous = overlap.wants_previous || group->filter.prev_kv;
    for (auto& own = group->gathered;
         !own.empty() && gathered_.events[own.back()].kv->mod_revision == event.kv->mod_revision;
         own.pop_back()) {
      overlap.gathered.push_back(own.back());
    }
  }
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
    if (group->coalesced_watches.empty() || group->gathered.empty()) continue;
    if (listed == nullptr || listed->filter.prev_kv != group->filter.prev_kv ||
        listed->gathered != group->gathered) {
      listed = group.get();
      events = copy_events(all.events, group->gathered, group->filter.prev_kv);
    }
    list_deliveries(*group, events);
  }
  if (all.overlap != nullptr) list_overlap(all.events, *all.overlap);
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

/// The deliveries that share a list are consecutive, so that a queue counts the list once.
void WatchHub::list_overlap(const std::vector<Event>& all, Overlap& overlap) {
  std::vector<std::uint32_t>& indexes = overlap.gathered;
  std::ranges::sort(indexes);
  indexes.erase(std::ranges::unique(indexes).begin(), indexes.end());
  std::ranges::sort(overlap.groups, {}, &WatchGroup::serial);
  for (const bool prev_kv : {false, true}) {
    const auto is_wanted = [&](const auto& group) { return group->filter.prev_kv == prev_kv; };
    if (std::ranges::none_of(overlap.groups, is_wanted)) continue;
    const SizedEvents events = copy_events(all, indexes, prev_kv);
    const EventSelector selector(events.list);
    for (const auto& group : overlap.groups) {
      if (is_wanted(group)) list_deliveries(*group, events, selector.select(group->filter));
    }
  }
  for (const auto& group : overlap.groups) live_.show(group);
}

void WatchHub::list_deliveries(WatchGroup& group, const SizedEvents& events,
                               const std::shared_ptr<const EventSelection>& selection) {
  const std::int64_t revision = events.list.back().kv->mod_revision;
  for (CoalescedWatch* coalesced : group.coalesced_watches) {
    // Skip closed streams, and watches that start at a later revision.
    if (coalesced->stream.queue == nullptr || coalesced->next_revision > revision) continue;
    const bool starts_later = coalesced->next_revision > events.list.front().kv->mod_revision;
    deliveries_.push_back({coalesced,
                           starts_later ? events_from(events, coalesced->next_revision) : events,
                           selection});
  }
}

/// If the events do not fit into the queue, their coalesced watches get them from history.
void WatchHub::offer_to_stream(std::span<const Delivery> deliveries) {
  std::size_t offered = 0;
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
    response.selection = delivery.selection;
    offered += count_events(response) * delivery.coalesced->size();
  }
  const bool is_queued = deliveries.front().coalesced->stream.queue->offer_live(responses_);
  if (is_queued) events_total_ += offered;
  for (std::size_t i = 0; i < deliveries.size() && !is_queued; ++i) {
    CoalescedWatch& coalesced = *deliveries[i].coalesced;
    // A watch of the overlap may have had another delivery, with earlier revisions.
    if (coalesced.state != WatchState::kLive) continue;
    coalesced.next_revision = responses_[i].events.front().kv->mod_revision;
    fall_behind(coalesced, source_->current_revision());
  }
  responses_.clear();
}

}  // namespace truss::mvcc
