#pragma once

#include <string_view>

#include "truss/common/clock.h"
#include "truss/common/error.h"

namespace truss::api {

/// What the header `Grpc-Timeout` allows a call of the gateway: `500m`, a number with one of the
/// units H, M, S, m, u, n. None and 0 are no limit: Duration::max().
/// Errors: kInvalidArgument with etcd's text.
Result<Duration> gateway_timeout(std::string_view header);

/// MonoTime::max() if that is so far away.
MonoTime deadline_after(MonoTime now, Duration timeout);

}  // namespace truss::api
