#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <cstdint>
#include <optional>
#include <utility>

#include "truss/bolt/bolt.h"
#include "truss/bolt/format.h"

namespace truss::bolt {

/// The set of free pages as maximal runs. kArray hands out the lowest run that fits; kHashMap the
/// smallest (an exact one if there is any), without a scan. Both are deterministic.
class FreeSpans {
 public:
  explicit FreeSpans(FreelistType type) : indexed_(type == FreelistType::kHashMap) {}

  /// Invariant: none of the pages is in the set.
  void add(Run run);
  /// Takes `count` contiguous pages; nullopt if there is no such run. With a `limit` other than 0
  /// both types take a run that begins below it, if one fits, else the lowest of all.
  std::optional<std::uint64_t> take(std::uint64_t count, std::uint64_t limit = 0);
  /// Where take() would find them.
  std::optional<std::uint64_t> place(std::uint64_t count, std::uint64_t limit) const;
  /// Until the next call, take() and place() skip the runs that begin in `range`, and ignore their
  /// limit. An empty range ends that.
  void avoid(Run range) { avoided_ = range; }
  /// Takes the last run if it ends at `high_water`.
  std::optional<Run> take_end(std::uint64_t high_water);
  std::uint64_t count() const { return count_; }
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& [first, length] : by_first_) visit(Run{first, length});
  }

 private:
  using ByFirst = absl::btree_map<std::uint64_t, std::uint64_t>;
  ByFirst::const_iterator find_fit(std::uint64_t count, std::uint64_t limit) const;
  ByFirst::const_iterator find_low(std::uint64_t count, std::uint64_t limit) const;
  ByFirst::const_iterator find_outside(std::uint64_t count) const;
  void insert(Run run);
  ByFirst::iterator erase(ByFirst::const_iterator it);

  bool indexed_;
  std::uint64_t count_ = 0;
  Run avoided_;
  ByFirst by_first_;                                                    // first -> length
  absl::btree_set<std::pair<std::uint64_t, std::uint64_t>> by_length_;  // (length, first)
};

}  // namespace truss::bolt
