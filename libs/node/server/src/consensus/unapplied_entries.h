#pragma once

#include <cstdint>
#include <deque>
#include <span>

#include "consensus/unsynced_appends.h"

namespace truss::server {

/// Counts the bytes of the appends that are not completely applied, whether or not they are durable
/// or committed. Lives on: raft thread.
class UnappliedEntries {
 public:
  /// Adds an append, and forgets the appends that it overwrites.
  void add(std::span<const raft::Entry> entries) {
    if (entries.empty()) return;
    for (; !appends_.empty() && appends_.back().last >= entries.front().index;
         appends_.pop_back()) {
      bytes_ -= appends_.back().bytes;
    }
    appends_.push_back({entries.back().index, UnsyncedAppends::size_of(entries)});
    bytes_ += appends_.back().bytes;
  }
  void note_applied(raft::Index index) {
    for (; !appends_.empty() && appends_.front().last <= index; appends_.pop_front()) {
      bytes_ -= appends_.front().bytes;
    }
  }
  std::uint64_t bytes() const { return bytes_; }

 private:
  struct Append {
    raft::Index last;
    std::uint64_t bytes;
  };

  std::deque<Append> appends_;  // oldest first
  std::uint64_t bytes_ = 0;
};

}  // namespace truss::server
