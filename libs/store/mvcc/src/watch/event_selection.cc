#include "watch/event_selection.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace truss::mvcc {

std::size_t count_events(const WatchResponse& response) {
  if (response.selection == nullptr) return response.events.size();
  return response.selection->puts.size() + response.selection->deletions.size();
}

void apply_selection(WatchResponse& response) {
  const auto selection = std::exchange(response.selection, nullptr);
  if (selection == nullptr) return;
  std::vector<std::uint32_t> positions = selection->puts.copy();
  positions.append_range(selection->deletions);
  if (!std::ranges::is_sorted(positions)) std::ranges::sort(positions);
  // The events of a range deletion are adjacent, and need no copy.
  if (positions.back() - positions.front() + 1 == positions.size()) {
    response.events = response.events.slice(positions.front(), positions.size());
  } else {
    std::vector<Event> events;
    events.reserve(positions.size());
    for (const std::uint32_t position : positions) events.push_back(response.events[position]);
    response.events = std::move(events);
  }
  response.event_bytes = 0;
  for (const Event& event : response.events) response.event_bytes += event.size_bytes();
}

EventSelector::EventSelector(EventList events)
    : events_(std::move(events)),
      puts_(sorted_by_key(Event::Type::kPut)),
      deletions_(sorted_by_key(Event::Type::kDelete)) {}

std::shared_ptr<const EventSelection> EventSelector::select(const WatchFilter& filter) const {
  auto selection = std::make_shared<EventSelection>();
  if (!filter.no_put) selection->puts = in_range(puts_, filter);
  if (!filter.no_delete) selection->deletions = in_range(deletions_, filter);
  return selection;
}

EventSelector::Positions EventSelector::sorted_by_key(Event::Type type) const {
  std::vector<std::uint32_t> positions;
  for (std::uint32_t position = 0; position < events_.size(); ++position) {
    if (events_[position].type == type) positions.push_back(position);
  }
  const auto key_at = [this](std::uint32_t position) { return events_[position].kv->key; };
  if (!std::ranges::is_sorted(positions, {}, key_at)) std::ranges::sort(positions, {}, key_at);
  return positions;
}

EventSelector::Positions EventSelector::in_range(const Positions& sorted,
                                                 const WatchFilter& filter) const {
  const auto count_before = [&](ByteView key) {
    const auto is_before = [&](std::uint32_t position) { return events_[position].kv->key < key; };
    return static_cast<std::size_t>(std::ranges::partition_point(sorted, is_before) -
                                    sorted.begin());
  };
  const bool is_endless = filter.end == ByteView("\0", 1);
  const std::size_t first = count_before(filter.key);
  const std::size_t last = is_endless ? sorted.size() : count_before(filter.end);
  return sorted.slice(first, last - first);
}

}  // namespace truss::mvcc
