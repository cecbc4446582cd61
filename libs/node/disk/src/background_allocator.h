#pragma once

#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <tuple>
#include <utility>

#include "truss/common/executor.h"
#include "truss/server/disk_reserve.h"

namespace truss::disk {

/// Runs the allocations for one disk reserve on a dedicated executor, one at a time, so that the
/// space monitor continues while a call of fallocate hangs. Thread: any that may block.
class BackgroundAllocator {
 public:
  explicit BackgroundAllocator(Runtime& runtime)
      : executor_(runtime.make_executor("disk-reserve")) {}
  ~BackgroundAllocator() { executor_->stop(); }
  BackgroundAllocator(const BackgroundAllocator&) = delete;
  BackgroundAllocator& operator=(const BackgroundAllocator&) = delete;

  /// Runs `allocate`, and waits a short time for it. Does nothing if the previous allocation is
  /// still running, or if the reserve `is_complete` and its target has not changed.
  void run(const server::ReserveTarget& target, bool is_complete, Task allocate) {
    const std::lock_guard lock(mutex_);
    if (running_.valid() && running_.wait_for(Duration::zero()) != std::future_status::ready)
      return;
    const Target wanted{target.held_bytes, target.small_file_bytes, target.leave_free_bytes,
                        target.defers_next_segment};
    if (std::exchange(target_, wanted) == wanted && is_complete) return;
    std::packaged_task<void()> task(std::move(allocate));
    running_ = task.get_future();
    executor_->post(std::move(task));
    (void)running_.wait_for(kWait);
  }

 private:
  using Target = std::tuple<std::uint64_t, std::uint64_t, std::uint64_t, bool>;
  static constexpr Duration kWait = std::chrono::milliseconds(250);

  const std::unique_ptr<Executor> executor_;
  std::mutex mutex_;  ///< guards the members below
  std::optional<Target> target_;
  std::future<void> running_;
};

}  // namespace truss::disk
