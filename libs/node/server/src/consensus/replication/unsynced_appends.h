#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <span>

#include "truss/raft/types.h"

namespace truss::server {

/// Counts the appends that the WAL executor has been given and has not made durable yet.
///
/// Executor: raft.
class UnsyncedAppends {
 public:
  UnsyncedAppends() = default;
  /// Beyond `max_bytes`, the member takes no further entries from the leader, and applies entries
  /// only after they are durable.
  explicit UnsyncedAppends(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

  /// The number of appends is limited too, because an append without entries still holds its
  /// responses in memory.
  static constexpr std::size_t kMaxAppends = 1 << 16;
  /// Appends share a sync only up to this size. A working disk then shows progress every second,
  /// so a long queue does not delay the detection of a hung one.
  static constexpr std::uint64_t kMaxBytesPerSync = 16 << 20;

  static std::uint64_t size_of(std::span<const raft::Entry> entries) {
    std::uint64_t total = entries.size() * sizeof(raft::Entry);
    for (const raft::Entry& entry : entries) total += entry.data.size();
    return total;
  }

  void add(std::span<const raft::Entry> entries) {
    const std::uint64_t bytes = size_of(entries);
    sizes_.push_back(bytes);
    bytes_ += bytes;
  }
  /// The oldest append has become durable.
  void finish_oldest() {
    bytes_ -= sizes_.front();
    sizes_.pop_front();
    ++finished_;
  }

  bool empty() const { return sizes_.empty(); }
  bool over_limit() const { return bytes_ > max_bytes_ || sizes_.size() > kMaxAppends; }
  std::uint64_t bytes() const { return bytes_; }
  /// The most that the sync of the oldest append can store. A single append is never split.
  std::uint64_t bytes_in_sync() const {
    return empty() ? 0 : std::max(sizes_.front(), std::min(bytes_, kMaxBytesPerSync));
  }
  std::uint64_t finished() const { return finished_; }

 private:
  std::uint64_t max_bytes_ = UINT64_MAX;
  std::deque<std::uint64_t> sizes_;  // oldest first
  std::uint64_t bytes_ = 0;
  std::uint64_t finished_ = 0;
};

}  // namespace truss::server
