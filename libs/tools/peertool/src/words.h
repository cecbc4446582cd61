#pragma once

#include <algorithm>
#include <array>
#include <cstdio>
#include <string>

#include "truss/common/log_text.h"
#include "truss/peertool/report.h"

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

/// Formats one of the times of `all`, or a dash if there are no samples.
inline std::string time_cell(const Figures& all, double us) {
  return all.count > 0 ? time_text(us) : "-";
}

inline std::string rate_cell(double value) { return text(value >= 100 ? "%.0f" : "%.3g", value); }

}  // namespace truss::peertool
