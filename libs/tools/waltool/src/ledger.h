#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/waltool/judge.h"

namespace truss::waltool {

/// Accounts for every entry that is known to be committed or synced: it is in the WAL, the database
/// covers it, or it is lost. These are the facts on which the rows of judge.cc decide. Does no I/O.
class Ledger {
 public:
  /// `evidence` must outlive the ledger.
  explicit Ledger(const Evidence& evidence);

  /// Whether the files are known to have every entry or its changes.
  bool is_complete() const { return !uncertain && found.lost.empty(); }
  /// Whether nothing is corrupt or missing, and etcd starts on the files.
  bool is_intact() const {
    return is_complete() && found.covered.empty() && e.faults.empty() && found.refusal.empty();
  }
  /// Whether the only fault is at the end of the last segment. Trimming is not enough if the WAL
  /// ends before its last sync, because only a new WAL keeps the sync record's term and vote.
  bool can_trim() const;
  /// Whether `file` proves a commit.
  bool is_usable(const SnapFacts& file) const;
  /// Returns the term of the last applied entry, if the files show it.
  std::optional<raft::Term> term_of_applied() const;
  /// Returns the last entry that a snapshot has replaced: by a purge, by a restore, or because it
  /// came from a leader.
  raft::Index replaced_through() const;

  const Evidence& e;
  const bool has_state;           ///< the database shows what was applied, and a start can use it
  raft::SnapshotMark received{};  ///< the snapshot whose received database a start switches to
  raft::Index applied{};  ///< the last entry that the member's or the received database has applied
  raft::Index snapshot_index{};     ///< the newest snapshot on which a start can build
  const SnapFacts* snap = nullptr;  ///< the `.snap` file at `snapshot_index`, if there is one
  /// It has no verdict and no repair yet, and `lost` includes the purged entries.
  Judgement found{};
  bool uncertain = false;               ///< the files do not show whether data is lost
  std::vector<std::string> findings{};  ///< why data is lost or may be lost

 private:
  void find_starting_point();
  void find_committed();
  void find_former_members();
  void find_missing();
  std::vector<std::string> find_uncertainty();
  raft::Index purged() const;
  MemberIds expected_members() const;
  MemberIds unconfirmed_members() const;
  bool knows_members() const;

  bool lacks_restored_keys_ = false;  ///< only the unusable database had the keys of a restore
};

/// Returns `entry 5` or `entries 5 to 9`.
std::string entry_span(const IndexRange& range);

/// The kind of row that has decided, as far as the explanation depends on it.
enum class Rule : std::uint8_t { kReplica, kLostWrites, kMemberObjects, kMemberRepairs, kFiles };

/// Fills `judgement.why` and `judgement.cannot_exclude`, and changes no decision.
void explain_judgement(const Ledger& ledger, Rule rule, Judgement& judgement);

}  // namespace truss::waltool
