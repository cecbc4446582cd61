#pragma once

#include <functional>

#include "truss/peertool/report.h"
#include "truss/peertool/rig.h"

namespace truss::peertool {

/// Measures the latency of heartbeats, alternately alone and directly behind a message of `bytes`
/// on `channel`, for `duration` but at least five times each. A heartbeat takes the pipeline if the
/// message does, and otherwise the message stream. Stops early if `go_on` returns false.
/// Thread: any but the rig's. Errors: kUnavailable if a message does not arrive.
Result<HeartbeatWait> measure_heartbeat_wait(Rig& rig, Channel channel, std::uint64_t bytes,
                                             Duration duration, const std::function<bool()>& go_on);

}  // namespace truss::peertool
