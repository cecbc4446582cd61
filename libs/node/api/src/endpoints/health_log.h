#pragma once

#include <string_view>

#include "truss/common/log.h"
#include "truss/common/log_rate_limit.h"

namespace truss::api {

/// Logs failed health checks with etcd's messages, at a limited rate. Thread: any.
class HealthLog {
 public:
  HealthLog(Logger& logger, const Clock& clock) : logger_(logger), clock_(clock) {}

  /// Logs a failure of /health. `reason` is the one in the response.
  void health_failed(std::string_view reason) {
    const auto suppressed = health_limit_.admit(clock_.now());
    if (!suppressed) return;
    logger_.warn(health_message(reason), {{"reason", reason}, {"suppressed", *suppressed}});
  }

  /// Logs a failure of /livez or /readyz. `reason` is the body of the response.
  void probe_failed(std::string_view path, std::string_view reason) {
    const auto suppressed = probe_limit_.admit(clock_.now());
    if (!suppressed) return;
    logger_.warn("Health check error",
                 {{"path", path}, {"reason", reason}, {"suppressed", *suppressed}});
  }

 private:
  static std::string_view health_message(std::string_view reason) {
    if (reason.starts_with("ALARM")) return "serving /health false due to an alarm";
    if (reason.starts_with("RAFT NO LEADER")) return "serving /health false; no leader";
    if (reason.starts_with("RANGE ERROR")) return "serving /health false; Range fails";
    return "serving /health false; this member is not serving clients";
  }

  Logger& logger_;
  const Clock& clock_;
  LogRateLimit health_limit_;
  LogRateLimit probe_limit_;
};

}  // namespace truss::api
