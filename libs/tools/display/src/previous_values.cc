#include "truss/display/previous_values.h"

namespace truss::display {

std::optional<std::string> PreviousValues::exchange(ByteView key, std::optional<ByteView> value) {
  constexpr std::size_t kEntryBytes = 128;  // the estimated overhead of one map entry
  const std::size_t overhead = kEntryBytes + key.size();
  std::optional<std::string> previous;
  if (const auto found = values_.find(key); found != values_.end()) {
    free_bytes_ += overhead + found->second.size();
    previous = std::move(found->second);
    values_.erase(found);
  }
  if (value && overhead + value->size() <= free_bytes_) {
    free_bytes_ -= overhead + value->size();
    values_.emplace(key, *value);
  }
  return previous;
}

}  // namespace truss::display
