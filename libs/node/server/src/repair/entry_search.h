#pragma once

#include <optional>
#include <string>
#include <vector>

#include "repair/repair_desk.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/wal/record.h"

namespace truss::server {

/// What is left of a log whose last entry is known.
struct IncompleteLog {
  wal::Identity identity;
  std::vector<Member> members;       ///< including this member
  std::vector<raft::Entry> entries;  ///< ascending, with gaps
  raft::SnapshotMark end;            ///< the last entry before the first gap
  raft::SnapshotMark floor;          ///< the last entry that the log had
};

/// Finds out whether a member could catch up, before it replaces its WAL. Meanwhile, the member
/// serves its own entries to peers that do the same. The rules are those of LogGap.
///
/// Returns a text that names the lost entries if, for ten election timeouts, all voters lack them
/// and cannot elect a leader. Returns nullopt as soon as the member can catch up, or if a voter has
/// not responded within ten election timeouts. Changes nothing.
/// Errors: the peer port cannot be opened. Thread: the one that starts the server.
Result<std::optional<std::string>> find_entries_without_copy(IncompleteLog log,
                                                             const Config& config, Clock& clock,
                                                             RepairDesk& desk);

}  // namespace truss::server
