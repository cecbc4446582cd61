#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "truss/common/executor.h"

namespace truss::server {

/// Counts this member's large writes toward the quota while they are in flight.
///
/// A write in flight may store nothing, so it is no reason to reject another one. A write that
/// would fit only without the earlier ones therefore waits for their results. Thread: any.
class QuotaQueue : public std::enable_shared_from_this<QuotaQueue> {
 public:
  /// Smaller writes are not worth a lock and an allocation.
  static constexpr std::uint64_t kMinBytes = 4096;
  /// Counts as in flight until the last copy is destroyed.
  using Claim = std::shared_ptr<void>;
  using Start = absl::AnyInvocable<void(Claim)>;

  /// \param headroom           returns the bytes that the database can still take
  /// \param max_waiting_bytes  beyond this, the oldest write starts although it may not fit
  QuotaQueue(std::function<std::uint64_t()> headroom, std::uint64_t max_waiting_bytes)
      : headroom_(std::move(headroom)), max_waiting_bytes_(max_waiting_bytes) {}

  /// Returns null if the write must wait.
  Claim try_claim(std::uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    return waiting_.empty() && fits(bytes) ? claim(bytes) : nullptr;
  }

  /// Calls `start`, in arrival order, once the write fits or no other write is in flight. The call
  /// comes from this thread, or from one that ends a claim.
  void wait(std::uint64_t bytes, Start start) {
    std::unique_lock lock(mutex_);
    waiting_.push_back({bytes, std::move(start)});
    waiting_bytes_ += bytes;
    start_waiting(lock);
  }

 private:
  struct Waiting {
    std::uint64_t bytes;
    Start start;
  };

  bool fits(std::uint64_t bytes) const { return claimed_ == 0 || claimed_ + bytes < headroom_(); }

  Claim claim(std::uint64_t bytes) {
    claimed_ += bytes;
    return {this, [weak = weak_from_this(), bytes](void*) {
              if (const auto queue = weak.lock()) queue->release(bytes);
            }};
  }

  void release(std::uint64_t bytes) {
    std::unique_lock lock(mutex_);
    claimed_ -= bytes;
    start_waiting(lock);
  }

  /// A write that fails immediately ends its claim inside `start`, which must not recurse.
  void start_waiting(std::unique_lock<std::mutex>& lock) {
    if (std::exchange(starting_, true)) return;
    while (!waiting_.empty() &&
           (waiting_bytes_ > max_waiting_bytes_ || fits(waiting_.front().bytes))) {
      Waiting next = std::move(waiting_.front());
      waiting_.pop_front();
      waiting_bytes_ -= next.bytes;
      Claim claimed = claim(next.bytes);
      lock.unlock();
      std::exchange(next.start, nullptr)(std::move(claimed));
      lock.lock();
    }
    starting_ = false;
  }

  const std::function<std::uint64_t()> headroom_;
  const std::uint64_t max_waiting_bytes_;
  std::mutex mutex_;
  std::deque<Waiting> waiting_;
  std::uint64_t waiting_bytes_ = 0;
  std::uint64_t claimed_ = 0;
  bool starting_ = false;
};

}  // namespace truss::server
