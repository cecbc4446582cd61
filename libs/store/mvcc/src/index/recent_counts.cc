#include "index/recent_counts.h"

namespace truss::mvcc {
namespace {

bool encloses(const KeyRange& outer, const KeyRange& inner) {
  return outer.key <= inner.key &&
         (outer.endless() || (!inner.endless() && inner.end <= outer.end));
}

}  // namespace

void RecentCounts::add(const KeyRange& range, std::int64_t at, std::int64_t count) {
  // A range from the empty key could be followed by one from a zero byte, which cannot be an end.
  if (range.key.empty() || range.key.size() + range.end.size() > kMaxBoundsBytes) return;
  const std::scoped_lock lock(mutex_);
  if (counts_.size() == kMaxCounts) counts_.pop_front();
  counts_.push_back({at, count, std::string(range.key), std::string(range.end)});
}

std::optional<RecentCounts::Wider> RecentCounts::around(const KeyRange& range,
                                                        std::int64_t at) const {
  const std::scoped_lock lock(mutex_);
  const Count* best = nullptr;
  for (const Count& known : counts_) {
    if (known.at != at || (known.key != range.key && known.end != range.end)) continue;
    const KeyRange bounds{known.key, known.end};
    if (encloses(bounds, range) && (best == nullptr || encloses({best->key, best->end}, bounds)))
      best = &known;
  }
  if (best == nullptr) return std::nullopt;
  if (best->end == range.end) return Wider{best->count, best->key, std::string(range.key)};
  return Wider{best->count, std::string(range.end), best->end};
}

void RecentCounts::clear() {
  const std::scoped_lock lock(mutex_);
  counts_.clear();
}

}  // namespace truss::mvcc
