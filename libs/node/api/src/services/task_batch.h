#pragma once

#include <mutex>
#include <utility>
#include <vector>

#include "truss/common/executor.h"

namespace truss::api {

/// Runs the tasks that arrive together as one task of an executor. Their responses then reach a
/// connection in one write.
class TaskBatch {
 public:
  /// The TaskBatch must outlive the executor's thread.
  explicit TaskBatch(Executor& executor) : executor_(executor) {}

  /// Thread: any.
  void add(Task task) {
    {
      const std::lock_guard lock(mutex_);
      queued_.push_back(std::move(task));
      if (queued_.size() > 1) return;
    }
    executor_.dispatch([this] { run(); });
  }

  /// Drops the queued tasks. Call it after the executor has stopped.
  void clear() {
    std::vector<Task> dropped;
    const std::lock_guard lock(mutex_);
    dropped.swap(queued_);
  }

 private:
  void run() {
    {
      const std::lock_guard lock(mutex_);
      running_.swap(queued_);
    }
    for (Task& task : running_) std::exchange(task, nullptr)();
    running_.clear();
  }

  Executor& executor_;
  std::vector<Task> running_;
  std::mutex mutex_;  // guards queued_
  std::vector<Task> queued_;
};

}  // namespace truss::api
