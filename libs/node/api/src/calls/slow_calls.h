#pragma once

#include "calls/method.h"
#include "truss/common/clock.h"
#include "truss/common/log.h"

namespace truss::api {

/// The details of a finished call that appear in its log message.
struct FinishedCall {
  const Method& method;
  std::string_view remote;  ///< client address; empty for a call through the JSON gateway
  WallTime start;
  Duration took;
  ByteView request;
  std::size_t answer_bytes = 0;
};

/// Logs `request stats` with etcd's field names. The values of keys are never logged.
/// `suppressed` is the number of such messages that were left out since the previous one.
void log_slow_call(Logger& logger, const FinishedCall& call, std::uint64_t suppressed);

/// Logs a slow range as `apply request took too long`. etcd does so although reads are not applied
/// through raft.
void log_slow_range(Logger& logger, const FinishedCall& call, Duration expected,
                    std::uint64_t suppressed);

}  // namespace truss::api
