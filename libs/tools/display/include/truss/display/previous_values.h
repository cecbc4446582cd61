#pragma once

#include <map>
#include <optional>
#include <string>

#include "truss/common/bytes.h"

namespace truss::display {

/// Remembers the last value of each key while a history is printed. When it is full, it keeps no
/// further keys. Thread: one.
class PreviousValues {
 public:
  explicit PreviousValues(std::size_t max_bytes = 256U << 20) : free_bytes_(max_bytes) {}
  /// Stores the new value, or nullopt for a deletion. Returns the previous value if it was kept.
  std::optional<std::string> exchange(ByteView key, std::optional<ByteView> value);

 private:
  std::size_t free_bytes_;
  std::map<std::string, std::string, std::less<>> values_;
};

}  // namespace truss::display
