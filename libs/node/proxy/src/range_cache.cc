#include "range_cache.h"

#include <utility>

namespace truss::proxy {

void RangeCache::observe(ByteView header) {
  if (header.empty() || header == header_) return;
  clear();
  header_ = header;
}

std::optional<SharedBytes> RangeCache::find(const std::string& key, MonoTime now) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return std::nullopt;
  const Place place = found->second;
  if (now - place->at > max_age_) {
    drop(place);
    return std::nullopt;
  }
  entries_.splice(entries_.begin(), entries_, place);
  return place->answer;
}

void RangeCache::add(std::string key, SharedBytes answer, Generation requested, MonoTime now) {
  // Each clear() starts a generation, and `requested` is the one in which the request was sent.
  // This response's own header may have caused one clear(). Any further one may have made it stale.
  if (generation_ > requested + 1) return;
  if (const auto old = by_key_.find(key); old != by_key_.end()) drop(old->second);
  Entry entry{std::move(key), std::move(answer), now};
  // One large response must not evict most of the cache.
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
  header_.clear();
  ++generation_;
}

}  // namespace truss::proxy
