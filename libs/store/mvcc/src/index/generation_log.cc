#include "index/generation_log.h"

#include <algorithm>

namespace truss::mvcc {

std::optional<std::size_t> GenerationLog::since(std::int64_t at) const {
  if (at < complete_after_) return std::nullopt;
  const auto first = std::upper_bound(events_.begin(), events_.end(), at,
                                      [](std::int64_t r, const Event& e) { return r < e.main; });
  return static_cast<std::size_t>(events_.end() - first);
}

std::int64_t GenerationLog::growth(const KeyRange& range, std::size_t events) const {
  std::int64_t out = 0;
  for (auto event = events_.end() - static_cast<std::ptrdiff_t>(events); event != events_.end();
       ++event) {
    if (range.contains(event->entry->key())) out += event->born ? 1 : -1;
  }
  return out;
}

void GenerationLog::forget(std::int64_t up_to) {
  complete_after_ = std::max(complete_after_, up_to);
  while (!events_.empty() && events_.front().main <= up_to) events_.pop_front();
}

}  // namespace truss::mvcc
