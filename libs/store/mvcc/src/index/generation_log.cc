#include "index/generation_log.h"

#include <algorithm>

namespace truss::mvcc {

std::optional<GenerationLog::Events> GenerationLog::since(Revision at) const {
  if (at < complete_after_) return std::nullopt;
  return Events(std::ranges::upper_bound(events_, at, {}, &Event::revision), events_.end());
}

void GenerationLog::forget(std::int64_t up_to) {
  complete_after_ = std::max(complete_after_, end_of_revision(up_to));
  while (!events_.empty() && events_.front().revision.main <= up_to) events_.pop_front();
}

}  // namespace truss::mvcc
