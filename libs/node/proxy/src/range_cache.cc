#include "range_cache.h"

#include <utility>

namespace truss::proxy {

std::optional<SharedBytes> RangeCache::find(const std::string& key, bool dated, MonoTime now) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return std::nullopt;
  const Place place = found->second;
  if (now - place->at > max_age_ || (!dated && place->revision < shown_)) {
    drop(place);
    return std::nullopt;
  }
  entries_.splice(entries_.begin(), entries_, place);
  return place->answer;
}

void RangeCache::add(std::string key, SharedBytes answer, std::int64_t revision, MonoTime now) {
  if (const auto old = by_key_.find(key); old != by_key_.end()) drop(old->second);
  Entry entry{std::move(key), std::move(answer), revision, now};
  if (bytes_of(entry) > max_bytes_ / 8) return;
  bytes_ += bytes_of(entry);
  entries_.push_front(std::move(entry));
  by_key_.emplace(entries_.front().key, entries_.begin());
  while (by_key_.size() > max_entries_ || bytes_ > max_bytes_) drop(std::prev(entries_.end()));
}

void RangeCache::drop(Place place) {
  bytes_ -= bytes_of(*place);
  by_key_.erase(place->key);
  entries_.erase(place);
}

void RangeCache::clear() {
  by_key_.clear();
  entries_.clear();
  bytes_ = 0;
}

}  // namespace truss::proxy
