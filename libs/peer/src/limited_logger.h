#pragma once

#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "truss/common/log.h"
#include "truss/common/log_rate_limit.h"

namespace truss::peer {

/// Bounds the rate of warnings and errors, separately for each place in the source. Thread: any.
class LimitedLogger final : public Logger {
 public:
  LimitedLogger(Logger& output, Clock& clock) : output_(output), clock_(clock) {}

  bool enabled(LogLevel level) const override { return output_.enabled(level); }

  void write(LogLevel level, std::string_view message, std::span<const LogField> fields,
             LogCaller by) override {
    if (level < LogLevel::kWarn) return output_.write(level, message, fields, by);
    const auto suppressed = limit_of(by).admit(clock_.now());
    if (!suppressed) return;
    std::vector<LogField> all(fields.begin(), fields.end());
    if (*suppressed > 0) all.push_back({"suppressed-lines", *suppressed});
    output_.write(level, message, all, by);
  }

 private:
  LogRateLimit& limit_of(LogCaller by) {
    const std::lock_guard lock(mutex_);
    return limits_[{by.file, by.line}];
  }

  Logger& output_;
  Clock& clock_;
  std::mutex mutex_;  ///< guards `limits_`
  std::map<std::pair<std::string_view, int>, LogRateLimit> limits_;
};

}  // namespace truss::peer
