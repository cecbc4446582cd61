#include "watch/event_spans.h"

#include <algorithm>

namespace truss::mvcc {

void append_span(EventSpans& spans, EventSpan span) {
  if (!spans.empty() && spans.back().last == span.first) {
    spans.back().last = span.last;
  } else {
    spans.push_back(span);
  }
}

EventSpans clip_spans(const EventSpans& spans, EventSpan bounds) {
  EventSpans clipped;
  for (const EventSpan span : spans) {
    const EventSpan part{std::max(span.first, bounds.first), std::min(span.last, bounds.last)};
    if (part.first < part.last) clipped.push_back(part);
  }
  return clipped;
}

std::size_t count_events(const EventSpans& spans) {
  std::size_t count = 0;
  for (const EventSpan span : spans) count += span.last - span.first;
  return count;
}

SizedEvents copy_events(std::span<const Event> all, const EventSpans& spans, bool prev_kv) {
  std::vector<Event> events;
  events.reserve(count_events(spans));
  for (const EventSpan span : spans) {
    for (const Event& event : all.subspan(span.first, span.last - span.first))
      events.push_back({event.type, event.kv, prev_kv ? event.prev_kv : std::nullopt});
  }
  return SizedEvents(std::move(events));
}

std::size_t SharedSelections::plan(const EventSpans& spans, bool prev_kv) {
  if (spans.size() <= 1) return 0;
  const bool is_new = copies_.try_emplace({{spans.begin(), spans.end()}, prev_kv}).second;
  return is_new ? count_events(spans) : 0;
}

SizedEvents SharedSelections::select(const EventSpans& spans, bool prev_kv) {
  if (spans.size() != 1) {
    SizedEvents& copy = copies_[{{spans.begin(), spans.end()}, prev_kv}];
    if (copy.list.empty()) copy = copy_events(all_, spans, prev_kv);
    return copy;
  }
  auto& [events, bytes_before] = common_[prev_kv ? 1 : 0];
  if (events.empty()) {
    events =
        copy_events(all_, {EventSpan{0, static_cast<std::uint32_t>(all_.size())}}, prev_kv).list;
    for (const Event& event : events)
      bytes_before.push_back(bytes_before.back() + event.size_bytes());
  }
  const auto [first, last] = spans.front();
  SizedEvents slice;
  slice.list = events.slice(first, last - first);
  slice.bytes = bytes_before[last] - bytes_before[first];
  return slice;
}

}  // namespace truss::mvcc
