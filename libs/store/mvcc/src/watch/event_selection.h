#pragma once

#include <cstdint>
#include <memory>

#include "watch/coalesced_watch.h"

namespace truss::mvcc {

/// The events of a shared list that one filter wants, as positions in that list. Its size does not
/// depend on the number of events, because the positions are slices of one list too.
struct EventSelection {
  SharedList<std::uint32_t> puts;
  SharedList<std::uint32_t> deletions;
};

/// Returns how many events each watch of the response receives.
std::size_t count_events(const WatchResponse& response);

/// Makes selections from one list of events, each in logarithmic time.
class EventSelector {
 public:
  explicit EventSelector(EventList events);

  /// `filter` must have a key range, not a single key.
  std::shared_ptr<const EventSelection> select(const WatchFilter& filter) const;

 private:
  using Positions = SharedList<std::uint32_t>;
  Positions sorted_by_key(Event::Type type) const;
  Positions in_range(const Positions& sorted, const WatchFilter& filter) const;

  const EventList events_;
  const Positions puts_;
  const Positions deletions_;
};

}  // namespace truss::mvcc
