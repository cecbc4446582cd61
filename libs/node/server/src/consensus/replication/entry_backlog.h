#pragma once

#include <cstdint>
#include <deque>
#include <span>

#include "consensus/replication/unsynced_appends.h"
#include "truss/server/config.h"

namespace truss::server {

/// Counts the entries that wait for the WAL or for the apply loop, and compares them with their
/// memory limits. Both queues drain without further messages, so a member that accepts no more
/// entries cannot deadlock. Executor: raft.
class EntryBacklog {
 public:
  explicit EntryBacklog(const Config& config)
      : config_(config), unsynced_(config.max_unsynced_bytes) {}

  /// Records an append, and forgets the unapplied appends that it overwrites. A snapshot overwrites
  /// all of them.
  void add(std::span<const raft::Entry> entries, bool after_snapshot) {
    unsynced_.add(entries);
    const auto is_overwritten = [&](const Append& append) {
      return after_snapshot || (!entries.empty() && append.last >= entries.front().index);
    };
    for (; !unapplied_.empty() && is_overwritten(unapplied_.back()); unapplied_.pop_back()) {
      unapplied_bytes_ -= unapplied_.back().bytes;
    }
    if (entries.empty()) return;
    last_index_ = entries.back().index;
    unapplied_.push_back({last_index_, UnsyncedAppends::size_of(entries)});
    unapplied_bytes_ += unapplied_.back().bytes;
  }
  /// Records that the oldest unsynced append is durable.
  void record_synced() { unsynced_.finish_oldest(); }
  void record_applied(raft::Index index) {
    for (; !unapplied_.empty() && unapplied_.front().last <= index; unapplied_.pop_front()) {
      unapplied_bytes_ -= unapplied_.front().bytes;
    }
  }

  const UnsyncedAppends& unsynced() const { return unsynced_; }
  /// The last entry that was passed to the WAL.
  raft::Index last_index() const { return last_index_; }
  /// Whether a leader must delay proposals, because too many entries are unapplied.
  bool blocks_proposals() const { return unapplied_bytes_ > config_.max_unapplied_bytes(); }
  /// Whether a follower must drop appends. `log_bytes` is the size of the synced entries in memory,
  /// and `awaits_apply` says whether any of them are committed but unapplied.
  bool blocks_appends(std::uint64_t log_bytes, bool awaits_apply) const {
    return unsynced_.over_limit() ||
           (awaits_apply && unsynced_.bytes() + log_bytes > config_.max_backlog_bytes());
  }

 private:
  struct Append {
    raft::Index last;
    std::uint64_t bytes;
  };

  const Config& config_;
  UnsyncedAppends unsynced_;
  std::deque<Append> unapplied_;  // oldest first, whether or not they are synced or committed
  std::uint64_t unapplied_bytes_ = 0;
  raft::Index last_index_;
};

}  // namespace truss::server
