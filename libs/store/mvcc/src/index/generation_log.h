#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "index/key_entry.h"

namespace truss::mvcc {

/// The latest births and deaths of keys: how many keys of a range lived a moment ago is how many
/// live now, less what happened since.
class GenerationLog {
 public:
  /// Changes come in the order of their revisions.
  void add(std::int64_t main, const KeyEntry& entry, bool born) {
    events_.push_back({main, &entry, born});
    if (events_.size() <= kMost) return;
    complete_after_ = events_.front().main;
    events_.pop_front();
  }
  /// Events after a revision; nullopt if not all are known any more.
  std::optional<std::size_t> since(std::int64_t at) const;
  /// Keys of the range that were born, less those that died, in the last `events`.
  std::int64_t growth(const KeyRange& range, std::size_t events) const;
  /// Forgets what came up to a revision, and with it keys that are gone since.
  void forget(std::int64_t up_to);

 private:
  static constexpr std::size_t kMost = 4000;
  struct Event {
    std::int64_t main;
    const KeyEntry* entry;
    bool born;
  };
  std::deque<Event> events_;
  std::int64_t complete_after_ = 0;
};

}  // namespace truss::mvcc
