#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "index/key_entry.h"

namespace truss::mvcc {

/// Remembers how many keys some ranges had at past revisions. Each page of a list reports the
/// number of all remaining keys, which is the previous page's number without that page's keys.
///
/// Thread: any.
class RecentCounts {
 public:
  /// A known range that consists of the wanted one and of [first, end).
  struct Wider {
    std::int64_t count = 0;
    std::string first;
    std::string end;  ///< as in KeyRange; equal to `first` if the two ranges are the same
  };

  /// `range` must not be empty, and no further key may change at the revision `at`.
  void add(const KeyRange& range, std::int64_t at, std::int64_t count);
  /// Returns the narrowest known range that contains `range` and shares one of its bounds.
  std::optional<Wider> around(const KeyRange& range, std::int64_t at) const;
  void clear();

 private:
  static constexpr std::size_t kMaxCounts = 256;
  static constexpr std::size_t kMaxBoundsBytes = 8 << 10;

  struct Count {
    std::int64_t at;
    std::int64_t count;
    std::string key;
    std::string end;
  };

  mutable std::mutex mutex_;
  std::deque<Count> counts_;  // the oldest is first
};

}  // namespace truss::mvcc
