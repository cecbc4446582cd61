#pragma once

#include <string>

#include "truss/common/bytes.h"

/// Ends of ranges, in permissions and questions alike. Empty stands for: one key alone; a zero byte
/// alone: no end. As the last key of a range both become one text, where empty means no end.
namespace truss::auth {

inline constexpr ByteView kFromKey("\0", 1);

/// Whether the end `a` lies before the end `b`, where an empty one lies behind every key.
inline bool ends_before(ByteView a, ByteView b) {
  if (a.empty()) return false;
  return b.empty() || a < b;
}

/// One past the last key that is meant.
inline std::string end_of(ByteView key, ByteView range_end) {
  if (range_end.empty()) return std::string(key) + '\0';
  return range_end == kFromKey ? std::string() : std::string(range_end);
}

}  // namespace truss::auth
