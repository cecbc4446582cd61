#include "usage/top_usage.h"

#include <algorithm>
#include <functional>

namespace truss::api {

TopUsage::Entry& TopUsage::insert(std::uint64_t hash, const Usage& usage, OnEvict on_evict) {
  if (positions_.size() == capacity_) evict_lighter_half(on_evict);
  const std::size_t position = positions_.size();
  if (position == entries_.size()) entries_.emplace_back();
  positions_.emplace(hash, static_cast<std::uint32_t>(position));
  Entry& entry = entries_[position];
  entry.hash = hash;
  entry.earlier_load = evicted_load_;
  entry.usage = usage;
  return entry;
}

// This is the Space-Saving sketch. A name may have been evicted before, so its true load is at most
// its counted load plus `earlier_load`. Entries are ranked by that bound. The highest bound among
// the evicted entries becomes the `earlier_load` of the entries that are inserted later.
void TopUsage::evict_lighter_half(OnEvict on_evict) {
  const auto max_load = [](const Entry& entry) { return entry.earlier_load + entry.usage.load(); };
  const std::size_t kept = capacity_ / 2;
  std::ranges::nth_element(entries_, entries_.begin() + static_cast<std::ptrdiff_t>(kept),
                           std::greater(), max_load);
  const std::uint64_t evicted_load = max_load(entries_[kept]);
  for (const Entry& entry : entries().subspan(kept)) on_evict(entry);
  clear();
  evicted_load_ = evicted_load;
  for (std::uint32_t i = 0; i < kept; ++i) positions_.emplace(entries_[i].hash, i);
}

void TopUsage::merge(const TopUsage& other) {
  for (const Entry& entry : other.entries()) {
    add(entry.hash, entry.usage, [&entry](std::string& name) { name = entry.name; });
  }
}

void TopUsage::clear() {
  positions_.erase(positions_.begin(), positions_.end());  // clear() would free the memory
  evicted_load_ = 0;
}

std::vector<const TopUsage::Entry*> TopUsage::heaviest(std::size_t count) const {
  std::vector<const Entry*> sorted;
  for (const Entry& entry : entries()) sorted.push_back(&entry);
  std::ranges::sort(sorted, [](const Entry* a, const Entry* b) {
    return a->usage.load() != b->usage.load() ? a->usage.load() > b->usage.load()
                                              : a->name < b->name;
  });
  sorted.resize(std::min(count, sorted.size()));
  return sorted;
}

}  // namespace truss::api
