#pragma once

#include <mutex>
#include <utility>
#include <vector>

#include "truss/common/executor.h"

namespace truss::server {

/// Something that happens once, and who wants to hear of it. Thread: any.
class Notification {
 public:
  /// Runs `then` when it happens, or at once if it has.
  void when_notified(Task then) {
    {
      const std::lock_guard lock(mutex_);
      if (!notified_) return waiting_.push_back(std::move(then));
    }
    then();
  }
  /// It happened; only the first time counts.
  void notify() {
    std::vector<Task> waiting;
    {
      const std::lock_guard lock(mutex_);
      notified_ = true;
      waiting.swap(waiting_);
    }
    for (Task& then : waiting) then();
  }

 private:
  std::mutex mutex_;  // guards all below
  bool notified_ = false;
  std::vector<Task> waiting_;
};

}  // namespace truss::server
