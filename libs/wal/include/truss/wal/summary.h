#pragma once

#include <functional>
#include <map>

#include "truss/wal/entry_runs.h"
#include "truss/wal/frame.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/scan.h"
#include "truss/wal/sync_record.h"

/// The only interpretation of a WAL that may be corrupt. summarize() scans the segments once, and
/// find_hole(), salvage(), the member's recovery and walctl all decide from its result. The result
/// does not depend on the sync record. Thread: one that may block.
namespace truss::wal {

/// Returns the higher term with its vote, and the higher commit index. If both states have a vote
/// in the same term, the vote of `preferred` is kept.
raft::HardState merge_states(const raft::HardState& preferred, const raft::HardState& other);

struct ConfChangeAt {
  raft::Index index;
  raft::ConfChange change;
};

/// The entries, hard states and snapshots in a sequence of records. A later entry replaces the
/// earlier ones from its index on.
struct LogOutline {
  std::optional<Identity> identity;
  EntryRuns entries;
  raft::HardState state;       ///< the highest term with its vote, and the highest commit index
  raft::HardState last_state;  ///< the last readable one
  std::vector<raft::SnapshotMark> marks;  ///< of the snapshot records
  std::vector<ConfChangeAt> conf_changes;
};

/// The records from which a member may build a new WAL. Unlike a LogOutline, which reports whatever
/// is readable, it leaves out records without a verified CRC and stale copies of entries.
struct VerifiedLog {
  /// Consecutive entries with no lost record between them.
  struct Run {
    std::vector<raft::Entry> entries;
    /// Only the hard states inside the run count. A misdirected write can put a later hard state
    /// before entries that were replaced and never committed.
    raft::Index commit;
  };

  /// Records that `fault`, in the segment number `sequence`, has destroyed records.
  void add_loss(std::uint64_t sequence, const inspect::Fault& fault);
  bool is_complete() const { return !may_lack_entries && !may_lack_state; }

  bool has_identity = false;
  raft::HardState state;
  std::vector<Run> runs;          ///< none of them is empty
  raft::SnapshotMark lost_entry;  ///< the last entry that only a later hard state shows
  Position loss_end;              ///< where the last lost record ends
  bool may_lack_entries = false;  ///< no entry has followed that record
  bool may_lack_state = false;    ///< no hard state has followed that record
  /// The fault at which a complete log ends, as an index into LogSummary::faults. Only stale copies
  /// follow it.
  std::optional<std::size_t> end_fault;
};

struct LogSummary : LogOutline {
  std::string dir;
  std::vector<inspect::SegmentFacts> segments;
  std::vector<inspect::Fault> faults;
  LogOutline readable;       ///< the part before the first fault that ends a replay
  VerifiedLog verified;      ///< empty without ScanOptions::salvage_from
  std::optional<Hole> hole;  ///< as find_hole() describes it
  /// The last entry that a fault has destroyed and that is known to have been synced, or 0.
  raft::Index synced_through{};
  std::map<raft::Index, raft::ConfState> mark_members;  ///< in the snapshot records, from 3.5 on
  std::uint64_t entry_records = 0;
  std::uint64_t entry_bytes = 0;
  bool other_programs = false;  ///< the metadata is not etcd's, so another program wrote the WAL
  Identity other_identity{};    ///< sync_identity() of that program's metadata
};

struct ScanOptions {
  /// Keeps the payloads of the entries from this index on, for salvage(). Otherwise a large WAL
  /// needs little memory.
  std::optional<raft::Index> salvage_from{};
  std::function<void(std::uint64_t)> progress{};  ///< gets the number of bytes read
  /// Gets each entry, whether its CRC is verified, and whether it is in LogSummary::readable.
  std::function<void(const inspect::EntryView&, bool verified, bool readable)> on_entry{};
  bool checks_raft_rules = true;  ///< see inspect::ScanSink
  /// A record with this much data begins the hole, because a reader with this limit stops there.
  /// 0 means no limit.
  std::uint64_t max_record_bytes = 0;
};

/// Reads the segments once, in the given order. Takes no lock and changes nothing. Errors: I/O.
Result<LogSummary> summarize(FileSystem& fs, const std::string& dir,
                             const std::vector<SegmentName>& names, const ScanOptions& options);

/// Whether the fault only concerns the order of intact records.
inline bool is_only_unusual(const inspect::Fault& fault) {
  return fault.early_state || fault.kind == inspect::FaultKind::kMissingEntries;
}

}  // namespace truss::wal
