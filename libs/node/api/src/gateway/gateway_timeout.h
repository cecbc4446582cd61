#pragma once

#include <string_view>

#include "truss/common/clock.h"
#include "truss/common/error.h"

namespace truss::api {

/// Parses a `Grpc-Timeout` header such as `500m`: a number followed by one of the units H, M, S, m,
/// u or n. Returns Duration::max() (no limit) if the header is empty or zero.
/// Errors: kInvalidArgument with etcd's message.
Result<Duration> gateway_timeout(std::string_view header);

/// Returns `now + timeout`, or MonoTime::max() if the sum would overflow.
MonoTime deadline_after(MonoTime now, Duration timeout);

}  // namespace truss::api
