#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "index/key_index.h"
#include "watch/coalesced_watch.h"

namespace truss::mvcc {

/// Finds the first changes that a watch selects in the key index, without reading any record.
class ChangeSearch {
 public:
  /// Searches from `first` up to the revision `end`, which is excluded. `filter` must outlive it.
  ChangeSearch(const WatchFilter& filter, Revision first, std::int64_t end)
      : filter_(filter), first_(first), end_(end), next_key_(filter.key) {}

  /// Continues for about `most` keys and changes, and returns how many it has examined. Requires
  /// the store's lock. The result is valid only if `first` has not been compacted when it is
  /// complete.
  std::size_t advance(const KeyIndex& index, std::size_t most);
  bool is_complete() const { return !next_key_; }

  /// Returns all changes before end(), and possibly later ones, in no particular order.
  const std::vector<Revision>& changes() const { return changes_; }
  /// Returns the revision at which the search has ended. It is early if there are many changes.
  std::int64_t end() const { return end_; }

 private:
  std::size_t add(const KeyEntry& entry);
  void keep_first_changes();

  const WatchFilter& filter_;
  const Revision first_;
  std::int64_t end_;
  std::optional<std::string> next_key_;
  std::vector<Revision> changes_;
  std::size_t kept_ = 0;  ///< the size of `changes_` after the last keep_first_changes()
};

}  // namespace truss::mvcc
