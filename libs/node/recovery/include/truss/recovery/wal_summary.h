#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/wal/entry_runs.h"
#include "truss/wal/scan.h"

/// Describes a WAL in any state, for the member and the tools. The payloads of ordinary entries are
/// not kept, so a large WAL needs little memory. Thread: one that may block.
namespace truss::recovery {

using wal::EntryKind;
using wal::EntryRuns;

struct ConfChangeAt {
  raft::Index index;
  raft::ConfChange change;
};

/// The groups of buckets that an entry can change, besides `key` and `meta`.
enum class Subject : std::uint8_t { kNone, kLeases, kAuth, kCluster };

/// What a sequence of records says. A later entry replaces the earlier ones from its index on.
struct LogOutline {
  /// Raises `state` to the term, the vote and the commit index of `newer`.
  void merge_state(const raft::HardState& newer);

  std::optional<wal::Identity> identity;
  EntryRuns entries;
  raft::HardState state;       ///< the highest term with its vote, and the highest commit index
  raft::HardState last_state;  ///< the last readable one
  std::vector<raft::SnapshotMark> marks;  ///< of the snapshot records
  std::vector<ConfChangeAt> conf_changes;
  std::map<raft::Index, Subject> subjects;  ///< only with SummaryOptions::subjects
};

/// The name and the client URLs that a member has published last.
struct PublishedAt {
  raft::Index index;
  cluster::Member member;
};

struct WalSummary : LogOutline {
  std::vector<wal::inspect::SegmentFacts> segments;
  std::vector<wal::inspect::Fault> faults;
  LogOutline readable;  ///< the part before the first fault that ends a replay
  /// The last entry that a fault has destroyed and that is known to have been synced, or 0.
  raft::Index synced_through{};
  std::map<raft::Index, raft::ConfState> mark_members;  ///< in the snapshot records, from 3.5 on
  /// The last v2 request, or 0. Releases up to 3.5 write them for versions and members' addresses.
  raft::Index last_v2_request{};
  raft::Index last_v2_of_client{};  ///< the last one of another kind, as /health of 3.4 writes it
  raft::Index last_v2_of_key{};     ///< the last of those that names a key
  std::map<raft::NodeId, PublishedAt> published;
  std::map<std::string, raft::Index> versions;  ///< the last entry that sets each cluster version
  std::uint64_t entry_records = 0;
  std::uint64_t entry_bytes = 0;
  bool other_programs = false;  ///< the metadata is not etcd's
};

struct SummaryOptions {
  bool subjects = false;                          ///< decode every entry
  std::function<void(std::uint64_t)> progress{};  ///< gets the number of bytes read
};

/// Reads the segments once, in the given order. Takes no lock and changes nothing. Errors: I/O.
Result<WalSummary> summarize_wal(FileSystem& files, const std::string& dir,
                                 const std::vector<wal::SegmentName>& names,
                                 const SummaryOptions& options);
/// Reads all segments, with their subjects. An unreadable WAL yields an empty summary.
WalSummary summarize_wal(FileSystem& files, const std::string& dir);

/// Whether the fault only concerns the order of intact records.
inline bool is_only_unusual(const wal::inspect::Fault& fault) {
  return fault.early_state || fault.kind == wal::inspect::FaultKind::kMissingEntries;
}

/// The last of the entries that founded a cluster from a snapshot, whose keys came with the db:
/// membership changes from entry 1 on, and a SNAPSHOT record right behind them. 0: it began empty.
raft::Index founded_through(const WalSummary& wal);

}  // namespace truss::recovery
