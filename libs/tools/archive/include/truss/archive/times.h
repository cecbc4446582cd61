#pragma once

#include <chrono>
#include <string>

#include "truss/common/clock.h"
#include "truss/common/error.h"

namespace truss::archive {

/// By the archiver's clock: etcd keeps no times.
using Time = std::chrono::sys_time<std::chrono::milliseconds>;

inline Time time_now(const Clock& clock) {
  return std::chrono::floor<Time::duration>(clock.wall());
}

/// `2026-03-17T14:05:09.250Z`
std::string time_text(Time time);
/// `45s`, `3m20s`, `2d5h`: the two largest units.
std::string age_text(std::chrono::milliseconds age);

/// Reads RFC 3339, `2026-03-17 14:05[:09]` in the machine's zone, or `90m ago`.
/// *Errors:* kInvalidArgument.
Result<Time> parse_time(const std::string& text, Time now);
/// Reads a duration above 0 as Go writes it, which may begin with days: `7d`, `1d12h`, `500ms`.
/// *Errors:* kInvalidArgument.
Result<Duration> parse_period(const std::string& text);

}  // namespace truss::archive
