#pragma once

#include <string>

#include "truss/common/bytes.h"

/// Helpers for range ends in permissions and requests. An empty `range_end` means a single key, and
/// a single zero byte (kFromKey) means an unbounded range. end_of() converts both to an exclusive
/// upper bound, in which an empty string means unbounded.
namespace truss::auth {

inline constexpr ByteView kFromKey("\0", 1);

/// Whether the upper bound `a` is less than `b`. An empty bound is greater than every key.
inline bool ends_before(ByteView a, ByteView b) {
  if (a.empty()) return false;
  return b.empty() || a < b;
}

/// Returns the exclusive upper bound of a range, or an empty string if the range is unbounded.
inline std::string end_of(ByteView key, ByteView range_end) {
  if (range_end.empty()) return std::string(key) + '\0';
  return range_end == kFromKey ? std::string() : std::string(range_end);
}

}  // namespace truss::auth
