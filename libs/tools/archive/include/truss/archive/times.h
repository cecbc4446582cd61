#pragma once

#include <chrono>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/error.h"

namespace truss::archive {

/// A time on the archiver's clock. etcd does not record when a revision was written.
using Time = std::chrono::sys_time<std::chrono::milliseconds>;

inline Time time_now(const Clock& clock) {
  return std::chrono::floor<Time::duration>(clock.wall());
}

/// Formats a time in UTC, such as `2026-03-17T14:05:09.250Z`.
std::string time_text(Time time);
/// Formats a duration with its two largest units, such as `45s`, `3m20s` or `2d5h`.
std::string age_text(std::chrono::milliseconds age);

/// Parses RFC 3339, a local time such as `2026-03-17 14:05[:09]`, or `90m ago`.
/// \param zone  the value of TZ, for local times; empty selects /etc/localtime
/// *Errors:* kInvalidArgument, also if a local time is given and the zone cannot be loaded, or if
/// a daylight saving change skips or repeats that time.
Result<Time> parse_time(const std::string& text, Time now, const std::string& zone = "");
/// Parses a positive duration in Go's syntax, with optional leading days: `7d`, `1d12h`, `500ms`.
/// *Errors:* kInvalidArgument.
Result<Duration> parse_period(const std::string& text);

/// Checks that an archive that is complete up to `end` is at most `max_age` old. An end in the
/// future fails too, beyond a small allowance for clock skew. *Errors:* kDataLoss.
Result<> check_age(Time end, Time now, Duration max_age);

}  // namespace truss::archive
