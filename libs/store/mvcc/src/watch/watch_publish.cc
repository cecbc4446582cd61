#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/debug_check.h"
#include "truss/schema/key_value.h"
#include "watch/watch_hub.h"

/// Delivers writes to the live watchers. gather() builds each event once, including its previous
/// value, and notes which groups want it. offer_gathered() then gives each group its events. While
/// `gathering_` is set, that step is delayed, so the events of entries that are applied together
/// reach a stream's queue as one batch, and its client in one write.
///
/// A revision is matched in runs: changes of one type with ascending keys, such as those of a range
/// deletion or of a lease's end. A group wants one span of a run, so neither the time nor the
/// memory grows with the product of the events and the groups.
namespace truss::mvcc {
namespace {

/// Gathered events are sent once they reach this size.
constexpr std::size_t kMaxGatheredBytes = 128 << 10;
/// Previous values are read immediately, because the next entry may be a compaction. That blocks
/// writers, so once a revision's events exceed this size, the remaining values are read when the
/// response is sent.
constexpr std::size_t kMaxReadBytes = 4 << 20;
/// Gathered events are also sent once groups have matched them this often.
constexpr std::size_t kMaxGatheredMatches = 16 << 10;
/// Overlapping groups may cause this many copies of events. Beyond that, they get slices.
constexpr std::size_t kMaxCopiedEvents = 64 << 10;
/// This bounds the work for a transaction of many runs under thousands of overlapping ranges.
constexpr std::size_t kMaxGatheredSpans = 256 << 10;
/// Each event may always be matched and copied for so few groups, because that costs about as much
/// as its write.
constexpr std::size_t kFewGroups = 8;

using RunKeys = absl::InlinedVector<ByteView, 8>;

RunKeys keys_of_first_run(std::span<const Change> changes) {
  RunKeys keys;
  for (const Change& change : changes) {
    const auto kv = schema::decode_key_value(change.record.view());
    TRUSS_CHECK(kv.has_value());
    if (change.tombstone != changes.front().tombstone || (!keys.empty() && kv->key <= keys.back()))
      break;
    keys.push_back(kv->key);
  }
  return keys;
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
  while (!changes.empty()) {
    const RunKeys keys = keys_of_first_run(changes);
    gather(changes.first(keys.size()), keys, revision);
    changes = changes.subspan(keys.size());
  }
  if (!gathering_ || gathered_.bytes >= kMaxGatheredBytes ||
      gathered_.matches >= kMaxGatheredMatches)
    offer_gathered();
}

void WatchHub::set_gathering(bool on) {
  const Lock lock = lock_for_writer();
  gathering_ = on;
  offer_gathered();
}

void WatchHub::gather(std::span<const Change> run, std::span<const ByteView> keys,
                      std::int64_t revision) {
  absl::InlinedVector<std::pair<WatchGroup*, EventSpan>, kFewGroups> matches;
  const auto type = run.front().tombstone ? Event::Type::kDelete : Event::Type::kPut;
  live_.match(keys, type, [&](const auto& group, std::span<const ByteView> part) {
    if (group->gathered.empty()) gathered_.groups.push_back(group);
    const auto first = static_cast<std::uint32_t>(part.data() - keys.data());
    matches.emplace_back(group.get(),
                         EventSpan{first, first + static_cast<std::uint32_t>(part.size())});
  });
  if (matches.empty()) return;

  // Only the changes that some span covers become events.
  std::ranges::sort(matches, {}, [](const auto& match) { return match.second.first; });
  std::uint32_t wanted_until = 0;
  std::uint32_t previous_until = 0;
  auto next = matches.begin();
  for (std::uint32_t i = 0; i < run.size(); ++i) {
    for (; next != matches.end() && next->second.first == i; ++next) {
      const auto [group, span] = *next;
      const auto position = static_cast<std::uint32_t>(gathered_.events.size());
      append_span(group->gathered, {position, position + span.last - span.first});
      gathered_.matches += span.last - span.first;
      wanted_until = std::max(wanted_until, span.last);
      if (group->filter.prev_kv) previous_until = std::max(previous_until, span.last);
    }
    if (i < wanted_until) gather_event(run[i], revision, i < previous_until);
  }

  gathered_.spans += matches.size();
  if (gathered_.spans <= kMaxGatheredSpans || matches.size() <= kFewGroups * run.size()) return;
  for (const auto& match : matches) leave_to_replay(*match.first, gathered_.events);
  live_.prune(SIZE_MAX);  // The revision's other runs would visit each empty group.
}

void WatchHub::gather_event(const Change& change, std::int64_t revision, bool with_previous) {
  auto event =
      make_event({{revision, 0}, change.tombstone, {}, change.record.view(), change.record});
  TRUSS_CHECK(event.has_value());
  if (with_previous && gathered_.bytes < kMaxReadBytes && change.previous) {
    // A value written in the same revision is not a previous value. Only a nested transaction can
    // cause this case.
    if (change.previous->main < revision) event->prev_kv = source_->record_at(*change.previous);
  }
  gathered_.bytes += event->size_bytes();
  gathered_.events.push_back(*std::move(event));
}

/// The group gets none of the gathered `events`, and catches up from history instead.
void WatchHub::leave_to_replay(WatchGroup& group, std::span<const Event> events) {
  const std::int64_t first = events[group.gathered.front().first].kv->mod_revision;
  while (!group.coalesced_watches.empty()) {
    CoalescedWatch& coalesced = *group.coalesced_watches.back();
    coalesced.next_revision = std::max(coalesced.next_revision, first);
    fall_behind(coalesced, events.back().kv->mod_revision);
  }
}

void WatchHub::offer_gathered() {
  if (gathered_.groups.empty() || down_) return;
  Gathered all = std::exchange(gathered_, {});
  if (!std::ranges::is_sorted(all.groups, {}, &WatchGroup::serial))
    std::ranges::sort(all.groups, {}, &WatchGroup::serial);
  all.matches <= all.events.size() + kMaxCopiedEvents ? list_copies(all) : list_slices(all);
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

void WatchHub::list_copies(const Gathered& all) {
  // Consecutive groups often match the same events, in which case they share one list.
  SizedEvents events;
  const WatchGroup* listed = nullptr;
  for (const auto& group : all.groups) {
    if (group->coalesced_watches.empty()) continue;
    if (listed == nullptr || listed->filter.prev_kv != group->filter.prev_kv ||
        listed->gathered != group->gathered) {
      listed = group.get();
      events = copy_events(all.events, group->gathered, group->filter.prev_kv);
    }
    list_deliveries(*group, events);
  }
}

/// Only the last revision can have many matches, because publish() offers it at once. It is listed
/// separately, so that the earlier ones do not scatter a group's events.
void WatchHub::list_slices(const Gathered& all) {
  const auto revision_of = [](const Event& event) { return event.kv->mod_revision; };
  const auto start =
      std::ranges::lower_bound(all.events, revision_of(all.events.back()), {}, revision_of);
  const EventSpan last_revision{static_cast<std::uint32_t>(start - all.events.begin()), UINT32_MAX};
  SharedSelections shared(all.events);
  std::size_t copies = 0;
  for (const auto& group : all.groups) {
    if (group->coalesced_watches.empty()) continue;
    copies += shared.plan(clip_spans(group->gathered, last_revision), group->filter.prev_kv);
  }
  const bool copies_fit = copies <= kMaxCopiedEvents + kFewGroups * all.events.size();
  for (const auto& group : all.groups) {
    if (group->coalesced_watches.empty()) continue;
    const bool prev_kv = group->filter.prev_kv;
    const EventSpans last = clip_spans(group->gathered, last_revision);
    if (count_events(last) <= kMaxCopiedEvents / all.groups.size()) {
      // A few events in the queue of a slow client must not keep all others alive.
      list_deliveries(*group, copy_events(all.events, group->gathered, prev_kv));
    } else if (last.size() == 1 || copies_fit) {
      const EventSpans earlier = clip_spans(group->gathered, {0, last_revision.first});
      if (!earlier.empty()) list_deliveries(*group, copy_events(all.events, earlier, prev_kv));
      list_deliveries(*group, shared.select(last, prev_kv));
    } else {
      leave_to_replay(*group, all.events);
    }
  }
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
    if (coalesced.state != WatchState::kLive) continue;  // This is its second delivery.
    coalesced.next_revision = responses_[i].events.front().kv->mod_revision;
    fall_behind(coalesced, source_->current_revision());
  }
  responses_.clear();
}

}  // namespace truss::mvcc
