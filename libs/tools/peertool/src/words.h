#pragma once

#include <algorithm>
#include <array>
#include <cstdio>
#include <string>

#include "truss/common/log_text.h"

namespace truss::peertool {

/// What printf would print, 255 characters at most.
template <class... Values>
std::string text(const char* format, Values... values) {
  std::array<char, 256> buffer{};
  const int size = std::snprintf(buffer.data(), buffer.size(), format, values...);
  return {buffer.data(), static_cast<std::size_t>(std::clamp(size, 0, 255))};
}

/// Three digits that matter, with a unit that fits.
inline std::string time_text(double us) { return us < 0 ? "-" : seconds_text(us / 1e6); }

}  // namespace truss::peertool
