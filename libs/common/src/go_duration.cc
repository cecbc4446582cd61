#include "truss/common/go_duration.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>

// absl::ParseDuration cannot replace this parser. It overflows on long fractions that Go accepts,
// such as 0.3333333333333333333h.
namespace truss {
namespace {

/// This type represents every duration exactly, to the nanosecond.
using Nanoseconds = long double;

constexpr std::array<std::pair<std::string_view, Nanoseconds>, 8> kUnits = {{{"ns", 1},
                                                                             {"us", 1e3},
                                                                             {"\u00b5s", 1e3},
                                                                             {"\u03bcs", 1e3},
                                                                             {"ms", 1e6},
                                                                             {"s", 1e9},
                                                                             {"m", 60e9},
                                                                             {"h", 3600e9}}};

constexpr std::string_view kNumber = "0123456789.";

/// A decimal number as value / scale: `12.5` is 125 / 10. The caller checks for overflow.
struct Decimal {
  Nanoseconds value = 0;
  Nanoseconds scale = 1;
};

/// Parses a number such as `12.5`, `.5` or `5.`.
std::optional<Decimal> number_of(std::string_view text) {
  Decimal out;
  bool any = false;
  bool fraction = false;
  for (const char c : text) {
    if (c == '.') {
      if (fraction) return std::nullopt;
      fraction = true;
      continue;
    }
    any = true;
    out.value = out.value * 10 + (c - '0');
    if (fraction) out.scale *= 10;
  }
  if (!any) return std::nullopt;
  return out;
}

std::optional<Nanoseconds> unit_of(std::string_view name) {
  for (const auto& [known, nanoseconds] : kUnits) {
    if (known == name) return nanoseconds;
  }
  return std::nullopt;
}

/// Removes the first `end` characters from `text` and returns them.
std::string_view take(std::string_view& text, std::size_t end) {
  const std::string_view taken = text.substr(0, std::min(end, text.size()));
  text.remove_prefix(taken.size());
  return taken;
}

}  // namespace

std::optional<Duration> parse_go_duration(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  if (text == "0") return Duration::zero();
  if (text.empty()) return std::nullopt;
  Nanoseconds sum = 0;
  while (!text.empty()) {
    const auto number = number_of(take(text, text.find_first_not_of(kNumber)));
    const auto unit = unit_of(take(text, text.find_first_of(kNumber)));
    if (!number || !unit) return std::nullopt;
    sum += std::floor(number->value * *unit / number->scale);
  }
  constexpr auto kMax = static_cast<Nanoseconds>(std::numeric_limits<std::int64_t>::max());
  if (!(sum <= kMax)) return std::nullopt;
  const auto nanoseconds = static_cast<std::int64_t>(sum);
  return Duration(negative ? -nanoseconds : nanoseconds);
}

}  // namespace truss
