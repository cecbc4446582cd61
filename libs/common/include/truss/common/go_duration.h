#pragma once

#include <optional>
#include <string_view>

#include "truss/common/clock.h"

namespace truss {

/// Parses a duration such as `1h30m`, `1.5s`, `-2ms` or `0` like Go's time.ParseDuration, which
/// etcd uses for flags. Returns nullopt if the text is malformed or the value overflows.
std::optional<Duration> parse_go_duration(std::string_view text);

}  // namespace truss
