#pragma once

#include <mutex>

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

/// Samples log messages of one kind as etcd does: the first 100 in each second, then every 100th.
/// Logging a message costs more than a write, so a member that logged every slow call would stay
/// slow for that reason alone. Thread: any.
class LogSampler {
 public:
  bool takes(MonoTime now);

 private:
  std::mutex mutex_;
  MonoTime until_{};
  std::uint64_t lines_ = 0;  ///< messages in the second that ends at until_
};

/// Logs `request stats` with etcd's field names. The values of keys are never logged.
void log_slow_call(Logger& logger, const FinishedCall& call);

/// Logs a slow range as `apply request took too long`. etcd does so although reads are not applied
/// through raft.
void log_slow_range(Logger& logger, const FinishedCall& call, Duration expected);

}  // namespace truss::api
