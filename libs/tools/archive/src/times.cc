#include "truss/archive/times.h"

#include <absl/time/time.h>

#include <algorithm>
#include <optional>

#include "truss/common/format.h"
#include "truss/common/go_duration.h"

namespace truss::archive {
namespace {

/// Parses a date and a time of day that are followed by `suffix`. Without an offset, the zone is
/// UTC.
std::optional<absl::Time> parse_date_time(const std::string& text, const std::string& suffix) {
  for (const std::string day : {"%E4Y-%m-%dT", "%E4Y-%m-%d "}) {
    for (const char* hour : {"%H:%M:%E*S", "%H:%M"}) {
      absl::Time time;
      if (absl::ParseTime(day + hour + suffix, text, &time, nullptr) &&
          time != absl::InfiniteFuture() && time != absl::InfinitePast())
        return time;
    }
  }
  return std::nullopt;
}

/// Reinterprets a time that was parsed as UTC in the local zone. Abseil's own local zone is not
/// used, because it silently falls back to UTC.
Result<absl::Time> in_local_zone(absl::Time as_utc, const std::string& text, std::string name) {
  const std::string advice = "; add an offset, such as Z or +02:00";
  if (name.starts_with(':')) name.erase(0, 1);
  absl::TimeZone zone;
  const bool utc = name == "UTC0" || name == "Etc/UTC";
  if (!utc && !absl::LoadTimeZone(name.empty() ? "/etc/localtime" : name, &zone)) {
    return fail(Code::kInvalidArgument,
                "\"" + text + "\" is a local time, but " +
                    (name.empty() ? "neither TZ nor /etc/localtime sets a time zone"
                                  : "the time zone TZ=" + name + " is not installed") +
                    advice);
  }
  const absl::CivilSecond civil = absl::ToCivilSecond(as_utc, absl::UTCTimeZone());
  const absl::TimeZone::TimeInfo found = zone.At(civil);
  if (found.kind == absl::TimeZone::TimeInfo::UNIQUE)
    return found.pre + (as_utc - absl::FromCivil(civil, absl::UTCTimeZone()));
  const bool skipped = found.kind == absl::TimeZone::TimeInfo::SKIPPED;
  return fail(Code::kInvalidArgument, "the local time \"" + text + "\" " +
                                          (skipped ? "does not exist" : "occurs twice") +
                                          " because of a daylight saving change" + advice);
}

}  // namespace

std::string time_text(Time time) { return format_utc(time, "%Y-%m-%dT%H:%M:%E3SZ"); }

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

Result<Time> parse_time(const std::string& text, Time now, const std::string& zone) {
  if (text.ends_with(" ago")) {
    TRUSS_ASSIGN(const Duration back, parse_period(text.substr(0, text.rfind(' '))));
    return now - std::chrono::floor<Time::duration>(back);
  }
  std::optional<absl::Time> time = parse_date_time(text, " %Ez");
  if (const auto local = time ? std::nullopt : parse_date_time(text, "")) {
    TRUSS_ASSIGN(time, in_local_zone(*local, text, zone));
  }
  if (time) return Time(Time::duration(absl::ToUnixMillis(*time)));
  return fail(Code::kInvalidArgument,
              "invalid time \"" + text +
                  "\" (examples: 2026-03-17T14:05:00Z, '2026-03-17 14:05', '10m ago')");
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
  return fail(Code::kInvalidArgument, "invalid period \"" + text + "\" (examples: 5s, 90m, 7d)");
}

Result<> check_age(Time end, Time now, Duration max_age) {
  const auto limit = std::chrono::ceil<Time::duration>(max_age);
  // Allow for clock skew of a tenth of the limit, and at most five seconds.
  if (end - now > std::min<Time::duration>(limit / 10, std::chrono::seconds(5))) {
    return fail(Code::kDataLoss, "the archive's last update is dated in the future, at " +
                                     time_text(end) +
                                     ", so its age is unknown; check the clocks of the archiver "
                                     "and of this machine");
  }
  if (now - end <= limit) return {};
  return fail(Code::kDataLoss,
              "the archive's last update is " + age_text(now - end) +
                  " old, which exceeds --max-age; check the log of `snapctl archive`");
}

}  // namespace truss::archive
