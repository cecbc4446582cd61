#pragma once

#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/log.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/storage.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/segment.h"

namespace truss::replica {

/// The log as raft reads it. Recent entries are in memory. Evicted ones are read back from the WAL,
/// so a follower can catch up on more entries than the leader's memory holds. Thread: raft's.
class RetainedLog final : public raft::Storage {
 public:
  RetainedLog(FileSystem& files, Logger& logger, const std::string& dir)
      : files_(files), logger_(logger), dir_(dir) {}

  /// Its snapshot is not used. Once evict() has been called, only this class may remove entries.
  raft::MemoryStorage& memory() { return memory_; }
  const raft::MemoryStorage& memory() const { return memory_; }

  /// Frees the memory of committed entries up to `last`, while more than these limits remain.
  void evict(raft::Index last, std::uint64_t max_bytes, std::uint64_t max_entries);
  /// Forgets the committed entries up to `index`, whose WAL segments may then be removed.
  void drop_through(raft::Index index);
  /// Replaces the log with a leader's snapshot.
  void replace(const raft::Snapshot& snapshot);
  /// Makes a snapshot of this node the newest one. Its entry may have been evicted.
  void set_snapshot(const raft::Snapshot& snapshot);

  InitialState initial_state() const override { return memory_.initial_state(); }
  /// If the WAL cannot be read, all evicted entries count as compacted from then on.
  raft::StorageResult<void> entries(raft::Index lo, raft::Index hi, std::uint64_t max_bytes,
                                    std::vector<raft::Entry>& out) const override;
  raft::StorageResult<raft::Term> term(raft::Index index) const override;
  raft::Index first_index() const override {
    return terms_.empty() ? memory_.first_index() : terms_.front().index + 1;
  }
  raft::Index last_index() const override { return memory_.last_index(); }
  raft::StorageResult<raft::Snapshot> snapshot() const override { return snapshot_; }

 private:
  /// Where a follower has stopped reading.
  struct Cursor {
    raft::Index next;
    std::deque<wal::SegmentName> segments{};  ///< those after the open one
    std::unique_ptr<File> file{};
    std::optional<wal::LogReader> reader{};
  };

  void note_terms_through(raft::Index index);
  Cursor take_cursor(raft::Index next) const;
  Result<raft::Entry> read_entry(Cursor& cursor) const;
  Result<raft::Entry> scan(Cursor& cursor) const;
  void forget_evicted() const;

  FileSystem& files_;
  Logger& logger_;
  const std::string dir_;
  raft::MemoryStorage memory_;
  raft::Snapshot snapshot_;
  /// The first known entry of each term, from `first_index() - 1` through `terms_end_`. It is
  /// empty if no entry is evicted.
  mutable std::deque<raft::SnapshotMark> terms_;
  raft::Index terms_end_;
  mutable std::list<Cursor> cursors_;  ///< most recently used first
};

}  // namespace truss::replica
