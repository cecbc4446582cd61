#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/storage.h"
#include "truss/recovery/peer_messages.h"

namespace truss::recovery {

/// Returns the entries that a member with `log` and the `stranded` entries can prove to be part of
/// the requester's log. Two logs that both had an entry of one term agree up to the earlier of the
/// two entries, because both are prefixes of that term's leader's log. `former_end` is the last
/// entry that this member had, if `log` is a prefix of what it had.
std::vector<raft::Entry> entries_for(const EntryRequest& request, const raft::MemoryStorage& log,
                                     std::span<const raft::Entry> stranded,
                                     raft::SnapshotMark former_end);

/// The entries that a corrupt WAL has lost, and what the peers have said about them. Filling the
/// gap needs no leader, so it also works if several members are corrupt in different places. The
/// class does no I/O. It is used before the WAL is replaced, and again while the member runs.
class LogGap {
 public:
  /// `end` is the last entry before the gap, and `former_end` is the last entry that the log had.
  /// `intact` are the entries that are left, in ascending order.
  LogGap(raft::NodeId self, raft::SnapshotMark end, raft::SnapshotMark former_end,
         std::vector<raft::Entry> intact);

  /// The last entry of the part of the log that has no gap.
  raft::SnapshotMark end() const { return end_; }
  bool is_closed() const { return end_.index >= former_end_.index; }
  /// The intact entries after the gap.
  std::span<const raft::Entry> stranded() const { return stranded_; }
  /// Names the first lost entries.
  std::string describe() const;

  EntryRequest request() const;
  /// An earlier response stays valid after an error, because the peer may have exited a moment
  /// before this member comes to the same conclusion.
  void note_response(raft::NodeId peer, const Result<EntryResponse>& response);
  /// Returns those of `entries` that continue the log, and then the stranded entries that follow.
  std::vector<raft::Entry> continuation(std::span<const raft::Entry> entries) const;
  void advance(raft::SnapshotMark end);

  /// Whether the last request to `peer` brought no entries.
  bool is_exhausted(raft::NodeId peer) const;
  /// Whether all peers that matter have responded, and lack the first lost entry. Learners matter
  /// only to a single voter.
  bool have_all_responded(const raft::ConfState& conf) const;
  /// Whether no other voter has ever had the first lost entry, so that it cannot be committed.
  bool is_uncommitted(const raft::ConfState& conf) const;
  /// Whether have_all_responded(), and too few voters are intact to elect a leader.
  bool has_no_copy(const raft::ConfState& conf) const;

 private:
  raft::NodeId self_;
  raft::SnapshotMark end_;
  raft::SnapshotMark former_end_;
  std::vector<raft::Entry> stranded_;
  std::map<raft::NodeId, EntryResponse> responses_;  ///< without their entries
  std::map<raft::NodeId, bool> exhausted_;
};

}  // namespace truss::recovery
