#pragma once

#include <cstdint>
#include <deque>
#include <span>

#include "truss/raft/types.h"

namespace truss::server {

/// Counts the appends that the WAL thread has been given and has not made durable yet.
///
/// Lives on: raft thread.
class UnsyncedAppends {
 public:
  /// Beyond this size, the member takes no further entries from the leader, and applies entries
  /// only after they are durable.
  static constexpr std::uint64_t kMaxBytes = 64 << 20;
  /// The same for the number of appends, because one without entries still holds its responses.
  static constexpr std::size_t kMaxAppends = 1 << 16;

  void add(std::span<const raft::Entry> entries) {
    std::uint64_t bytes = entries.size() * sizeof(raft::Entry);
    for (const raft::Entry& entry : entries) bytes += entry.data.size();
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
  bool over_limit() const { return bytes_ > kMaxBytes || sizes_.size() > kMaxAppends; }
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t finished() const { return finished_; }

 private:
  std::deque<std::uint64_t> sizes_;  // oldest first
  std::uint64_t bytes_ = 0;
  std::uint64_t finished_ = 0;
};

}  // namespace truss::server
