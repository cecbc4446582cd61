#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "truss/common/duration_counts.h"

namespace truss::api {

/// What /metrics tells of reads and probes, beside the counts of each method. Thread: any.
class Observed {
 public:
  /// In 0.1 ms to 52 s, as etcd has it.
  struct Ranges {
    DurationCounts good{std::chrono::microseconds(100), 20};
    DurationCounts failed{std::chrono::microseconds(100), 20};
  };
  Ranges ranges;

  /// How long it takes to send what a watch has to say.
  struct WatchSends {
    DurationCounts events;
    DurationCounts each_event;
    DurationCounts controls;  ///< beginnings and ends
    DurationCounts progress;
  };
  WatchSends watch_sends;

  struct Check {
    std::uint64_t successes = 0;
    std::uint64_t errors = 0;
    bool fine = false;  ///< the last time
  };
  /// \param type  `livez`, `readyz`
  void count_check(const std::string& type, const std::string& name, bool fine) {
    const std::lock_guard lock(mutex_);
    Check& check = checks_[{type, name}];
    ++(fine ? check.successes : check.errors);
    check.fine = fine;
  }
  /// By type and name.
  std::map<std::pair<std::string, std::string>, Check> checks() const {
    const std::lock_guard lock(mutex_);
    return checks_;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, Check> checks_;  ///< guarded by mutex_
};

}  // namespace truss::api
