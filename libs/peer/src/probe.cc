#include "truss/peer/probe.h"

#include <absl/time/time.h>

#include <optional>

#include "truss/common/format.h"
#include "truss/common/json_writer.h"
#include "truss/json/json.h"

namespace truss::peer {
namespace {

constexpr std::size_t kMaxProbeBytes = 4u << 10;
constexpr int kRttWeight = 8;

std::optional<WallTime> parse_rfc3339(std::string_view text) {
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, std::string(text), &time, nullptr)) return std::nullopt;
  // What 64 bits of nanoseconds can hold.
  const absl::civil_year_t year = absl::ToCivilYear(time, absl::UTCTimeZone()).year();
  if (year < 1700 || year > 2260) return std::nullopt;
  return WallTime(std::chrono::nanoseconds(absl::ToUnixNanos(time)));
}

/// As Go's RFC3339Nano: without zeros at the end of the fraction.
std::string rfc3339(WallTime time) { return format_utc(time, "%Y-%m-%dT%H:%M:%E*SZ"); }

}  // namespace

std::string probe_json(WallTime now) {
  const auto fill = [&](JsonWriter& json) { json.field("OK", true).field("Now", rfc3339(now)); };
  return json_object(fill) + "\n";
}

Result<ProbeAnswer> parse_probe_json(std::string_view text) {
  TRUSS_ASSIGN(const auto document, Json::parse_body(text, kMaxProbeBytes));
  const auto ok = document["OK"].flag();
  const auto now = document["Now"].text();
  if (!ok || !now)
    return fail(Code::kInvalidArgument, "probe: the response lacks the OK or Now field");
  const auto time = parse_rfc3339(*now);
  if (!time) return fail(Code::kInvalidArgument, "probe: the response contains a malformed time");
  return ProbeAnswer{*ok, *time};
}

void ProbeStatus::record(MonoTime sent, MonoTime got, WallTime wall, const ProbeAnswer& answer) {
  const Duration rtt = got - sent;
  rtt_ = rtt_ == Duration{} ? rtt : rtt_ + (rtt - rtt_) / kRttWeight;
  clock_difference_ = wall - answer.now - rtt_ / 2;
  healthy_ = true;
  last_error_.clear();
}

void ProbeStatus::record_failure(std::string why) {
  healthy_ = false;
  last_error_ = std::move(why);
}

}  // namespace truss::peer
