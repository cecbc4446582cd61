#include "gateway/gateway_timeout.h"

#include <charconv>
#include <limits>
#include <string>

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
  const std::string_view digits = header.substr(0, header.size() - 1);
  std::int64_t count = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), count);
  if (unit == 0 || error != std::errc() || end != digits.data() + digits.size()) {
    return fail(Code::kInvalidArgument, "invalid grpc-timeout: " + std::string(header));
  }
  // Zero, or a value that overflows, means no limit. A negative timeout has already expired.
  if (count == 0 || count > std::numeric_limits<std::int64_t>::max() / unit) return Duration::max();
  return std::chrono::nanoseconds(count < 0 ? -1 : count * unit);
}

MonoTime deadline_after(MonoTime now, Duration timeout) {
  return timeout >= MonoTime::max() - now ? MonoTime::max() : now + timeout;
}

}  // namespace truss::api
