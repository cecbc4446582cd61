#pragma once

#include "truss/waltool/judge.h"
#include "truss/waltool/known_members.h"

/// Plans walctl's own repairs, for judge(). These functions do no I/O.
namespace truss::waltool {

/// The database state and the newest snapshot on which a start can build.
struct StartingPoint {
  explicit StartingPoint(const Evidence& e);

  bool has_state = false;         ///< the database shows what was applied, and a start can use it
  raft::SnapshotMark received{};  ///< the snapshot whose received database a start switches to
  raft::Index applied{};  ///< the last entry that the member's or the received database has applied
  raft::Index snapshot_index{};
  const SnapFacts* snap = nullptr;  ///< the `.snap` file at `snapshot_index`, if there is one
};

/// Returns the term of the last applied entry, if the files show it.
std::optional<raft::Term> term_of_applied(const Evidence& e, const StartingPoint& from);

/// Whether the only fault is at the end of the last segment. Trimming is not enough if the WAL ends
/// before its last sync, because only a new WAL can keep the term and the vote of the sync record.
bool can_trim(const Evidence& e);

/// Plans the repair of the WAL if `found` has no lost entries. The plan is kRefused if a new WAL is
/// needed, but recovery::WalRepair cannot plan one that has every committed or synced entry.
RepairPlan plan_repair(const Evidence& e, const StartingPoint& from, const Judgement& found);

/// Whether no other member can have replaced an entry of this one.
bool is_sole_voter(const KnownMembers& known);

/// Whether the WAL has an intact entry of another term at the snapshot's index. The snapshot then
/// came from a leader, and says nothing about the entries of this WAL.
bool contradicts_entry(const Evidence& e, raft::SnapshotMark snapshot);

/// Returns the last snapshot record up to `committed` that contradicts an entry, or index 0.
raft::SnapshotMark overruling_mark(const Evidence& e, raft::Index committed);

}  // namespace truss::waltool
