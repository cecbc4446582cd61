#include "gateway/gateway_timeout.h"

#include <limits>
#include <string>

#include "truss/common/parse_number.h"

namespace truss::api {
namespace {

/// Returns the length of the unit in nanoseconds, or 0 if the letter is not a unit.
std::int64_t unit_of(char letter) {
  switch (letter) {
    case 'H':
      return 3'600'000'000'000;
    case 'M':
      return 60'000'000'000;
    case 'S':
      return 1'000'000'000;
    case 'm':
      return 1'000'000;
    case 'u':
      return 1'000;
    case 'n':
      return 1;
    default:
      return 0;
  }
}

}  // namespace

Result<Duration> gateway_timeout(std::string_view header) {
  if (header.empty()) return Duration::max();
  const std::int64_t unit = unit_of(header.back());
  const auto parsed = parse_number<std::int64_t>(header.substr(0, header.size() - 1));
  if (unit == 0 || !parsed) {
    return fail(Code::kInvalidArgument, "invalid grpc-timeout: " + std::string(header));
  }
  const std::int64_t count = *parsed;
  // Zero, or a value that overflows, means no limit. A negative timeout has already expired.
  if (count == 0 || count > std::numeric_limits<std::int64_t>::max() / unit) return Duration::max();
  return std::chrono::nanoseconds(count < 0 ? -1 : count * unit);
}

MonoTime deadline_after(MonoTime now, Duration timeout) {
  return timeout >= MonoTime::max() - now ? MonoTime::max() : now + timeout;
}

}  // namespace truss::api
