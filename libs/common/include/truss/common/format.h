#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/clock.h"

/// Formats times, IDs and markup. Durations and sizes are in log_text.h. Thread: any.
namespace truss {

/// Formats a time in UTC. `pattern` is that of strftime, with Abseil's `%E3S` and `%E*S`.
std::string format_utc(const char* pattern, std::chrono::sys_seconds time, Duration fraction);

template <class Unit>
std::string format_utc(std::chrono::sys_time<Unit> time,
                       const char* pattern = "%Y-%m-%dT%H:%M:%SZ") {
  const auto whole = std::chrono::floor<std::chrono::seconds>(time);
  return format_utc(pattern, whole, time - whole);
}

/// Formats a time as `2026-01-31T12:00:00.123456Z`.
std::string log_time_text(WallTime time);

/// Formats a number in lower-case hexadecimal, padded with zeros to `width` digits.
std::string hex_text(std::uint64_t value, std::size_t width = 0);

enum class MarkupQuotes : std::uint8_t { kEscape, kKeep };
/// Escapes text for HTML or XML like Go's html.EscapeString. kKeep is safe only outside of tags.
std::string markup_escaped(std::string_view text, MarkupQuotes quotes = MarkupQuotes::kEscape);

}  // namespace truss
