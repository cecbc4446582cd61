#pragma once

#include <mutex>

#include "calls/method.h"
#include "truss/common/clock.h"
#include "truss/common/log.h"

namespace truss::api {

/// One answered call, as its line in the log tells of it.
struct FinishedCall {
  const Method& method;
  std::string_view remote;  ///< address of the client; empty: the gateway's
  WallTime start;
  Duration took;
  ByteView request;
  std::size_t answer_bytes = 0;
};

/// Which lines of one kind are logged: as in etcd, the first hundred of a second and then every
/// hundredth. A line costs more than a write, so a member that logged all its slow calls would stay
/// slow for that reason alone. Thread: any.
class LogSampler {
 public:
  bool takes(MonoTime now);

 private:
  std::mutex mutex_;
  MonoTime until_{};
  std::uint64_t lines_ = 0;  ///< of the second that ends then
};

/// `request stats`, with etcd's keys. Values of keys stay out of the log.
void log_slow_call(Logger& logger, const FinishedCall& call);

/// Reads are no entries of the log, but etcd tells of slow ones as of these.
void log_slow_range(Logger& logger, const FinishedCall& call, Duration expected);

}  // namespace truss::api
