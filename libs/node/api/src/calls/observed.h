#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "truss/common/duration_counts.h"
#include "truss/common/log_rate_limit.h"

namespace truss::api {

/// Statistics on ranges, watch sends and health probes for /metrics, and the rate limits of log
/// lines that several services write. Thread: any.
class Observed {
 public:
  /// Range latencies, with etcd's buckets from 0.1 ms to 52 s.
  struct Ranges {
    DurationCounts good{std::chrono::microseconds(100), 20};
    DurationCounts failed{std::chrono::microseconds(100), 20};
  };
  Ranges ranges;

  /// The time that it takes to send watch responses.
  struct WatchSends {
    DurationCounts events;
    DurationCounts each_event;
    DurationCounts controls;  ///< `created` and `canceled` responses
    DurationCounts progress;
  };
  WatchSends watch_sends;

  LogRateLimit invalid_token_lines;
  LogRateLimit denied_write_lines;
  LogRateLimit abandoned_key_lines;

  struct Check {
    std::uint64_t successes = 0;
    std::uint64_t errors = 0;
    bool passed = false;  ///< result of the latest check
  };
  /// \param type  `livez`, `readyz`
  void count_check(const std::string& type, const std::string& name, bool passed) {
    const std::lock_guard lock(mutex_);
    Check& check = checks_[{type, name}];
    ++(passed ? check.successes : check.errors);
    check.passed = passed;
  }
  /// Returns the checks, keyed by type and name.
  std::map<std::pair<std::string, std::string>, Check> checks() const {
    const std::lock_guard lock(mutex_);
    return checks_;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, Check> checks_;  ///< guarded by mutex_
};

}  // namespace truss::api
