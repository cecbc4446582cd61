#include "truss/extensions/slow_watchers.h"

#include <charconv>

namespace truss::extensions {
namespace {

constexpr const char* kEndsAlarmText = " ends-alarm";

}  // namespace

std::string SlowWatchersResponse::encode() const {
  return std::to_string(slow_watchers) + (ends_alarm ? kEndsAlarmText : "");
}

std::optional<SlowWatchersResponse> SlowWatchersResponse::decode(ByteView text) {
  SlowWatchersResponse response{.ends_alarm = text.ends_with(kEndsAlarmText)};
  const auto parsed =
      std::from_chars(text.data(), text.data() + text.size(), response.slow_watchers);
  return parsed.ec == std::errc() ? std::optional(response) : std::nullopt;
}

}  // namespace truss::extensions
