#pragma once

#include <mutex>
#include <utility>
#include <vector>

#include "truss/common/executor.h"

namespace truss::server {

/// A one-time event with callbacks. Thread: any.
class Notification {
 public:
  /// Runs `then` when the event occurs, or immediately if it has already occurred.
  void when_notified(Task then) {
    {
      const std::lock_guard lock(mutex_);
      if (!notified_) return waiting_.push_back(std::move(then));
    }
    then();
  }
  /// Signals the event and runs the waiting callbacks. Later calls have no effect.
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
