#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

namespace truss::server {

/// Counts the promotions that failed on this leader, by the text of their error. Thread: any.
class PromotionFailures {
 public:
  using Counts = std::map<std::string, std::uint64_t>;
  /// Each reason becomes a time series. Further reasons are counted as `other`.
  static constexpr std::size_t kMaxReasons = 16;

  void add(const std::string& reason) {
    const std::lock_guard lock(mutex_);
    ++counts_[counts_.size() < kMaxReasons || counts_.contains(reason) ? reason : "other"];
  }
  Counts counts() const {
    const std::lock_guard lock(mutex_);
    return counts_;
  }

 private:
  mutable std::mutex mutex_;
  Counts counts_;
};

}  // namespace truss::server
