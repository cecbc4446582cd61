#include <algorithm>

#include "truss/mvcc/watch.h"
#include "watch/watch_hub.h"

namespace truss::mvcc {
namespace {

/// Previous values are looked up in batches of at most this size, because writers wait during a
/// lookup, and a response that is split does not need all of them.
constexpr std::size_t kLookedUpTogether = 16;

bool lacks_previous(const Event& event) { return !event.prev_kv && !event.is_create(); }

/// Looks up the missing previous values of `events`.
Result<> fill_events(WatchHub& hub, std::span<Event> events) {
  std::vector<Event*> lacking;
  for (Event& event : events) {
    if (lacks_previous(event)) lacking.push_back(&event);
  }
  return lacking.empty() ? Result<>() : hub.find_previous(lacking);
}

/// Returns how many previous values to look up after `count` events of `bytes`. That is no more
/// than are likely to fit, unless the first revision, which is never split, is too large anyway.
std::size_t lookups_after(std::size_t count, std::size_t bytes, std::size_t max_bytes) {
  if (count == 0) return 1;
  if (bytes > max_bytes) return std::min(count, kLookedUpTogether);
  return std::clamp<std::size_t>((max_bytes - bytes) / (bytes / count), 1, kLookedUpTogether);
}

void set_events(WatchResponse& response, std::vector<Event> events) {
  const SizedEvents sized(std::move(events));
  response.events = sized.list;
  response.event_bytes = sized.bytes;
}

/// Gives `response` the first `count` of `events`, and returns a response with the others.
WatchResponse split_events(WatchResponse& response, std::span<const Event> events,
                           std::size_t count) {
  WatchResponse rest = response;
  const auto middle = events.begin() + static_cast<std::ptrdiff_t>(count);
  set_events(response, {events.begin(), middle});
  set_events(rest, {middle, events.end()});
  response.revision = response.events.back().kv->mod_revision;
  return rest;
}

}  // namespace

WatchStream::~WatchStream() { hub_->close_stream(id_); }

std::int64_t WatchStream::create(const WatchRequest& request) { return hub_->create(id_, request); }
bool WatchStream::cancel(std::int64_t watch_id) { return hub_->cancel(id_, watch_id); }
void WatchStream::request_progress() { hub_->request_progress(id_); }
bool WatchStream::request_progress(std::int64_t watch_id) {
  return hub_->request_progress(id_, watch_id);
}
bool WatchStream::resume_replays() { return hub_->resume_replays(id_); }
std::size_t WatchStream::size() const { return hub_->stream_size(id_); }
std::size_t WatchStream::memory_bytes() const { return hub_->stream_memory(id_); }
std::size_t WatchStream::memory_bytes_of(const WatchRequest& request) {
  return kWatcherBytes + coalesced_watch_memory(request.key, request.range_end);
}

/// Adds missing previous values. If `response` exceeds `max_bytes`, splits off and returns its
/// tail.
Result<std::optional<WatchResponse>> WatchStream::fill_and_split(WatchResponse& response,
                                                                 std::size_t max_bytes) {
  apply_selection(response);
  const bool fills = response.prev_kv && std::ranges::any_of(response.events, lacks_previous);
  if (!fills && response.event_bytes <= max_bytes) return std::nullopt;
  std::vector<Event> events = response.events.copy();
  std::size_t bytes = 0;
  std::size_t revision_start = 0;
  std::size_t filled = 0;
  for (std::size_t i = 0; i < events.size(); ++i) {
    if (fills && i == filled) {
      filled += std::min(lookups_after(i, bytes, max_bytes), events.size() - i);
      TRUSS_TRY(fill_events(*hub_, std::span(events).subspan(i, filled - i)));
    }
    if (events[i].kv->mod_revision != events[revision_start].kv->mod_revision) revision_start = i;
    bytes += events[i].size_bytes();
    // Split only between revisions, and never before the first one.
    if (bytes > max_bytes && revision_start > 0)
      return split_events(response, events, revision_start);
  }
  // Keep the list if nothing was filled in, because streams with the same list share its encoding.
  if (fills) set_events(response, std::move(events));
  return std::nullopt;
}

}  // namespace truss::mvcc
