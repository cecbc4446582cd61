#pragma once

#include <array>
#include <atomic>

#include "calls/context.h"
#include "calls/finished_call.h"
#include "truss/common/log_rate_limit.h"

namespace truss::api {

/// Returns the request as text, without values. The result is empty for services other than KV,
/// whose requests may contain passwords.
std::string request_content(const Method& method, ByteView request);

/// Counts and logs slow unary calls, and logs every unary call at the debug level. The messages and
/// their fields are etcd's, with the client's names added. The values of keys are never logged.
/// Source: server/etcdserver/api/v3rpc/interceptor.go and server/etcdserver/txn/util.go.
///
/// Thread: any.
class SlowCalls {
 public:
  explicit SlowCalls(const Context& context) : context_(context) {}

  void note(const FinishedCall& call);

  /// Returns the number of calls that took longer than Options::slow_call.
  std::uint64_t slow_calls(RequestKind kind) const {
    return slow_calls_[static_cast<std::size_t>(kind)];
  }
  /// Returns the number of reads that took longer than Options::slow_range. etcd counts and logs
  /// them as slow applies, although reads are not applied through raft.
  std::uint64_t slow_reads() const { return slow_reads_; }

 private:
  std::optional<std::uint64_t> admit(LogRateLimit& limit) const;
  void log_stats(LogLevel level, const FinishedCall& call, std::uint64_t suppressed) const;
  void log_slow_read(const FinishedCall& call, std::uint64_t suppressed) const;

  const Context& context_;
  LogRateLimit call_lines_;
  LogRateLimit read_lines_;
  std::array<std::atomic<std::uint64_t>, static_cast<std::size_t>(RequestKind::kOther) + 1>
      slow_calls_{};
  std::atomic<std::uint64_t> slow_reads_{0};
};

}  // namespace truss::api
