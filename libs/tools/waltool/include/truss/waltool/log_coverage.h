#pragma once

#include <string>
#include <vector>

#include "truss/waltool/entries.h"
#include "truss/waltool/operation.h"

namespace truss::waltool {

/// Records what a reading command has searched in a WAL, and what it could not read. Thread: one.
class LogCoverage {
 public:
  /// Is called for each entry that was read.
  void add_entry(raft::Index index);
  /// Is called for each entry whose keys were needed.
  void add_request(raft::Index index, OperationKind kind);
  void add_fault(const std::vector<wal::SegmentName>& names, const Fault& fault);
  void add_note(std::string note) { notes_.push_back(std::move(note)); }

  /// Adds the faults of the newest segment, which a Follower treats as the end of the WAL.
  /// Errors: I/O.
  Result<> scan_newest_segment(FileSystem& fs, const std::string& dir);
  /// A write in progress looks like a fault. For a WAL that is in use, this function drops the
  /// faults of the newest segment that a second scan does not find. Errors: I/O.
  Result<> drop_transient_faults(FileSystem& fs, const std::string& dir);

  raft::Index first() const { return first_; }
  raft::Index last() const { return last_; }
  /// Returns false if input was corrupt. A torn last write is normal after a crash, and does not
  /// count.
  bool complete() const;
  /// Returns one line for each omission. The number of lines is bounded.
  std::vector<std::string> warnings() const;

 private:
  struct Place {
    wal::SegmentName segment;
    FaultKind kind;
    std::uint64_t offset;
    bool maybe_transient;
    std::string detail;
  };

  std::vector<Place> faults_;
  std::uint64_t unlisted_faults_ = 0;
  std::uint64_t undecodable_ = 0;
  raft::Index first_undecodable_{};
  std::uint64_t gaps_ = 0;
  raft::Index after_first_gap_{};
  raft::Index first_{};
  raft::Index last_{};
  std::vector<std::string> notes_;
};

}  // namespace truss::waltool
