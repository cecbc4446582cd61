#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <ranges>

#include "index/key_entry.h"

namespace truss::mvcc {

/// The latest births and deaths of keys: how many keys of a range lived a moment ago is how many
/// live now, less what happened since.
class GenerationLog {
 public:
  struct Event {
    Revision revision;
    const KeyEntry* entry;
    std::int64_t created;  ///< the create revision of the generation that begins or ends
    bool born;
  };
  using Events = std::ranges::subrange<std::deque<Event>::const_iterator>;

  /// Changes come in the order of their revisions.
  void add(Revision revision, const KeyEntry& entry, bool born) {
    events_.push_back({revision, &entry, entry.created(), born});
    if (events_.size() <= kMost) return;
    complete_after_ = events_.front().revision;
    events_.pop_front();
  }
  /// Events after a revision; nullopt if not all are known any more.
  std::optional<Events> since(Revision at) const;
  /// Returns a revision that no event so far follows, and that each later event will follow.
  Revision newest() const { return events_.empty() ? complete_after_ : events_.back().revision; }
  /// Forgets what came up to a revision, and with it keys that are gone since.
  void forget(std::int64_t up_to);

 private:
  static constexpr std::size_t kMost = 4000;
  std::deque<Event> events_;
  Revision complete_after_ = end_of_revision(0);
};

}  // namespace truss::mvcc
