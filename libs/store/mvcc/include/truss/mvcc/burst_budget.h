#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <utility>

namespace truss::mvcc {

/// Limits the memory of the events that wait for slow watch clients. Events that many streams share
/// count once. Thread: any.
class BurstBudget {
 public:
  /// `limit` returns the current limit in bytes, and must not block.
  explicit BurstBudget(std::function<std::size_t()> limit) : limit_(std::move(limit)) {}

  /// Returns the most bytes that one stream should hold, so that it leaves room for the others.
  std::size_t stream_share() const { return limit_() / 2; }

  /// Adds a holder to the `bytes` at the address `events`. Returns false, and changes nothing, if
  /// they have no holder yet and do not fit.
  bool hold(const void* events, std::size_t bytes) {
    const std::lock_guard lock(mutex_);
    if (!held_.contains(events)) {
      if (bytes_ + bytes > limit_()) return false;
      bytes_ += held_[events].bytes = bytes;
    }
    ++held_[events].holders;
    return true;
  }

  /// Reverses one successful hold().
  void release(const void* events) {
    const std::lock_guard lock(mutex_);
    Held& held = held_.at(events);
    if (--held.holders > 0) return;
    bytes_ -= held.bytes;
    held_.erase(events);
  }

 private:
  struct Held {
    std::size_t bytes = 0;
    std::size_t holders = 0;
  };

  const std::function<std::size_t()> limit_;
  std::mutex mutex_;  // guards the rest
  std::map<const void*, Held> held_;
  std::size_t bytes_ = 0;
};

}  // namespace truss::mvcc
