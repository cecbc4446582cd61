#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "truss/api/usage.h"

namespace truss::api {

/// Keeps the usage of the heaviest names in bounded memory. It is the Space-Saving sketch (Metwally
/// et al., 2005), weighted by Usage::load(), and it evicts half of its entries at a time.
///
/// A name with more than 2/capacity of the total load is always present. An entry's usage is exact
/// since the entry was created. Thread: one at a time.
class TopUsage {
 public:
  struct Entry {
    std::uint64_t hash = 0;  ///< identifies the name
    /// The most load that the name can have had before the entry was created.
    std::uint64_t earlier_load = 0;
    std::string name;
    Usage usage;
  };

  using OnEvict = absl::FunctionRef<void(const Entry&)>;

  /// `capacity` is at least 2.
  explicit TopUsage(std::size_t capacity) : capacity_(capacity) {}

  /// Adds to the entry of `hash`. A new entry gets its name from `set_name(std::string&)`. The
  /// memory of evicted entries is reused, so a full sketch rarely allocates. `on_evict` receives
  /// each entry that is evicted, and must not change this sketch.
  template <class SetName>
  void add(std::uint64_t hash, const Usage& usage, SetName set_name, OnEvict on_evict = discard) {
    if (const auto found = positions_.find(hash); found != positions_.end()) {
      entries_[found->second].usage += usage;
    } else {
      set_name(insert(hash, usage, on_evict).name);
    }
  }
  void merge(const TopUsage& other);
  void clear();

  std::span<const Entry> entries() const { return {entries_.data(), positions_.size()}; }
  /// Returns at most `count` entries by descending load. They are valid until the next change.
  std::vector<const Entry*> heaviest(std::size_t count) const;

 private:
  static void discard(const Entry&) {}
  Entry& insert(std::uint64_t hash, const Usage& usage, OnEvict on_evict);
  void evict_lighter_half(OnEvict on_evict);

  std::size_t capacity_;
  std::vector<Entry> entries_;  // those from positions_.size() on are unused
  absl::flat_hash_map<std::uint64_t, std::uint32_t> positions_;
  std::uint64_t evicted_load_ = 0;  // the most that an evicted name can have had
};

}  // namespace truss::api
