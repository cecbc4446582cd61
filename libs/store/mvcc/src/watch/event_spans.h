#pragma once

#include <absl/container/inlined_vector.h>

#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "watch/coalesced_watch.h"

namespace truss::mvcc {

/// The positions [first, last) in a list of events.
struct EventSpan {
  std::uint32_t first = 0;
  std::uint32_t last = 0;
  auto operator<=>(const EventSpan&) const = default;
};
/// The spans are ascending, and neither empty nor adjacent.
using EventSpans = absl::InlinedVector<EventSpan, 2>;

void append_span(EventSpans& spans, EventSpan span);
/// Returns the parts of `spans` that are within `bounds`.
EventSpans clip_spans(const EventSpans& spans, EventSpan bounds);
std::size_t count_events(const EventSpans& spans);
SizedEvents copy_events(std::span<const Event> all, const EventSpans& spans, bool prev_kv);

/// Selects from a list of events with few copies. A single span is a slice of one common list,
/// which it keeps alive as a whole. Equal selections of several spans share one copy.
class SharedSelections {
 public:
  /// `all` must outlive this object, but not the selections.
  explicit SharedSelections(std::span<const Event> all) : all_(all) {}

  /// Announces a call of select(), and returns how many events it adds to the copies of spans.
  std::size_t plan(const EventSpans& spans, bool prev_kv);
  SizedEvents select(const EventSpans& spans, bool prev_kv);

 private:
  struct CommonList {
    EventList events;
    std::vector<std::size_t> bytes_before{0};  ///< for each position, and for the end
  };

  std::span<const Event> all_;
  std::array<CommonList, 2> common_;  // without and with previous values
  std::map<std::pair<std::vector<EventSpan>, bool>, SizedEvents> copies_;
};

}  // namespace truss::mvcc
