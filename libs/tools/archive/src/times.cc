#include "truss/archive/times.h"

#include <absl/time/time.h>

#include <algorithm>

#include "truss/common/go_duration.h"

namespace truss::archive {

std::string time_text(Time time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                          absl::FromUnixMillis(time.time_since_epoch().count()),
                          absl::UTCTimeZone());
}

std::string age_text(std::chrono::milliseconds age) {
  const std::int64_t seconds = std::max<std::int64_t>(age.count() / 1000, 0);
  const auto part = [](std::int64_t count, const char* unit) {
    return std::to_string(count) + unit;
  };
  if (seconds < 60) return part(seconds, "s");
  if (seconds < 3600) return part(seconds / 60, "m") + part(seconds % 60, "s");
  if (seconds < 86400) return part(seconds / 3600, "h") + part(seconds / 60 % 60, "m");
  return part(seconds / 86400, "d") + part(seconds / 3600 % 24, "h");
}

Result<Time> parse_time(const std::string& text, Time now) {
  if (text.ends_with(" ago")) {
    TRUSS_ASSIGN(const Duration back, parse_period(text.substr(0, text.rfind(' '))));
    return now - std::chrono::floor<Time::duration>(back);
  }
  for (const std::string day : {"%E4Y-%m-%dT", "%E4Y-%m-%d "}) {
    for (const char* hour : {"%H:%M:%E*S %Ez", "%H:%M %Ez", "%H:%M:%E*S", "%H:%M"}) {
      absl::Time time;
      if (!absl::ParseTime(day + hour, text, absl::LocalTimeZone(), &time, nullptr)) continue;
      return Time(Time::duration(absl::ToUnixMillis(time)));
    }
  }
  return fail(Code::kInvalidArgument,
              text + ": want a time like 2026-03-17T14:05:00Z, '2026-03-17 14:05' or '10m ago'");
}

Result<Duration> parse_period(const std::string& text) {
  constexpr Duration kCentury = std::chrono::hours(24 * 36500);
  const std::size_t mark = text.find('d');
  const bool has_days = mark != std::string::npos;
  const std::string tail = has_days ? text.substr(mark + 1) : text;
  const auto days_as_hours = parse_go_duration(has_days ? text.substr(0, mark) + "h" : "0");
  const auto rest = parse_go_duration(tail.empty() ? "0" : tail);
  if (text.find('-') == std::string::npos && days_as_hours && rest &&
      *days_as_hours <= kCentury / 24 && *rest <= kCentury) {
    if (const Duration all = *days_as_hours * 24 + *rest; all > Duration(0)) return all;
  }
  return fail(Code::kInvalidArgument, text + ": want a period like 5s, 90m or 7d");
}

}  // namespace truss::archive
