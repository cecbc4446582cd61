#pragma once

#include <algorithm>
#include <cstdint>

namespace truss::replica {

/// Decides when a replica asks its application for a snapshot. Building one blocks the node, so
/// failed attempts become rarer. The class has no side effects.
class SnapshotSchedule {
 public:
  enum class Outcome : std::uint8_t { kSaved, kNotWritten, kOversized };

  SnapshotSchedule(std::uint64_t entries, std::uint64_t bytes)
      : max_entries_(entries), max_bytes_(bytes) {}

  void note_entry(std::uint64_t bytes) {
    ++since_.entries;
    since_.bytes += bytes;
  }
  /// A new member ignores a snapshot that does not list it.
  void note_new_members() { since_.new_members = true; }
  /// Notes a heartbeat to a member that waits for the next snapshot. Heartbeats stand in for time.
  void note_waiting_member() { ++since_.heartbeats; }
  void note_attempt(Outcome outcome, std::uint64_t bytes) {
    failures_ = outcome == Outcome::kSaved ? 0 : failures_ + 1;
    oversized_ = outcome == Outcome::kOversized;
    last_bytes_ = bytes;
    since_ = {};
  }
  /// Notes the size of a snapshot that was written in the background, after its note_attempt().
  void note_size(std::uint64_t bytes) { last_bytes_ = bytes; }

  /// Returns the number of consecutive attempts that have failed.
  std::uint64_t failures() const { return failures_; }

  bool due() const {
    const std::uint64_t backoff = std::uint64_t{1} << std::min(failures_, kMaxDoublings);
    // Time can free disk space, but only entries can shrink the state.
    if (since_.new_members || (!oversized_ && failures_ > 0 && since_.heartbeats >= backoff))
      return true;
    const std::uint64_t intervals = oversized_ ? backoff : 1;
    // A large state is not written again for a small amount of entries.
    return since_.entries / intervals >= max_entries_ ||
           since_.bytes / intervals >= std::max(max_bytes_, last_bytes_);
  }

 private:
  static constexpr std::uint64_t kMaxDoublings = 5;
  struct SinceAttempt {
    std::uint64_t entries = 0;
    std::uint64_t bytes = 0;
    std::uint64_t heartbeats = 0;
    bool new_members = false;
  };

  const std::uint64_t max_entries_;
  const std::uint64_t max_bytes_;
  SinceAttempt since_;
  std::uint64_t last_bytes_ = 0;
  std::uint64_t failures_ = 0;
  bool oversized_ = false;
};

}  // namespace truss::replica
