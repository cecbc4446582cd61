#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "truss/cluster/membership.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"
#include "truss/recovery/etcd_start.h"
#include "truss/recovery/recovery.h"
#include "truss/wal/sync_record.h"
#include "truss/waltool/database.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/replica_dir.h"

/// All that a member's files say, as values: what judge() judges.
namespace truss::waltool {

using cluster::member_ids;
using cluster::MemberIds;
using recovery::Bootstrap;
using recovery::Case;
using recovery::ConfChangeAt;
using recovery::DatabaseCondition;
using recovery::founded_through;
using recovery::SnapFacts;
using recovery::Start;
using wal::EntryKind;
using wal::EntryRuns;
using wal::IndexRange;
using Outcome = recovery::StartForecast::Outcome;

/// Whether `error` shows a fault of the file itself, and not of the process that reads it.
bool is_fault_of_file(const Error& error);
/// All `.snap` files of the folder, newest first. *Errors:* I/O of the listing.
Result<std::vector<SnapFacts>> read_snaps(FileSystem& fs, const std::string& dir);

/// A volume that lacks the space or the inodes that etcd needs at startup.
struct FullVolume {
  /// Says in one line what is free, and what etcd needs.
  std::string text() const;

  std::string dir;  ///< a directory of the member on that volume
  std::uint64_t free_bytes = 0;
  std::uint64_t needed_bytes = 0;
  bool lacks_inodes = false;
};

/// What Depth::kDatabase has found besides the condition of the database.
struct Examination {
  /// Why the comparison with the WAL may have missed a fault.
  enum class Doubt : std::uint8_t {
    kNone,
    kNoCommonWrite,  ///< the WAL changes keys, but the database shows none of those changes
    kKeptChanging,   ///< a process wrote during every attempt, so only the pages were checked
  };

  Doubt doubt = Doubt::kNone;
  std::string mismatch{};  ///< why the WAL's entries cannot have created the database's revisions
  /// The previous transaction, if it is intact and the last one is corrupt.
  std::optional<schema::Summary> previous{};
  bool lacks_checksums = false;
  /// Says which values neither a checksum nor the WAL has verified; empty if there are none.
  std::string unchecked{};
  /// The number of values that the WAL lacks. It is set only if none of the others is wrong.
  std::optional<std::uint64_t> unchecked_values{};
  bool has_last_write = false;  ///< see ValueCheck
};

/// Whether --force-new-cluster has appended this change, which then has no request ID. etcd first
/// discards the end of its WAL, even if the database has applied it.
inline bool is_forced(const raft::ConfChange& change) {
  return change.type == raft::ConfChangeType::kRemoveNode && change.id == 0;
}

/// A flipped bit in an ordinary entry, or a fault without entries, hides no membership change.
inline bool may_hide_change(const Fault& fault) {
  return !fault.no_entries && (fault.kind != FaultKind::kBitFlip || fault.suspects.size() != 1 ||
                               fault.suspects.front().conf_change);
}

struct Evidence : recovery::StoredFiles {
  DataDir paths{};
  /// If this is false, the operator has named only a WAL, and the database may be anywhere.
  bool has_data_dir = false;
  std::optional<wal::SyncRecord> synced{};
  bool ends_before_sync = false;  ///< the sync record shows that the end of the WAL is lost
  std::string packed_segment{};   ///< says which segment is compressed, and with what
  std::string unpack_db{};        ///< the command that unpacks a compressed or archived database
  Examination examination{};
  /// What a Truss member would do. It is empty below Depth::kStart, and for a running member.
  std::optional<recovery::StartForecast> member{};
  bool lost_data = false;     ///< the marker `member/lost-data` exists
  std::string lost_commit{};  ///< what the marker `member/lost-commit` says; empty without one
  std::vector<FullVolume> full_volumes{};
  std::optional<ReplicaStart> replica{};  ///< set if the files belong to a Replica, not to a member

  /// Whether this is a member's WAL whose database and `.snap` files were not seen.
  bool is_wal_only() const { return !has_snap_dir && !has_data_dir && !other_programs; }
  /// Returns the database's consistent index, or 0 without a database.
  raft::Index applied() const { return raft::Index(db ? db->meta.consistent_index : 0); }
  bool has_usable_db() const { return db && !db_lost(); }
  bool was_forced() const {
    return std::ranges::any_of(conf_changes, is_forced, &ConfChangeAt::change);
  }
  /// Whether the WAL is intact from its first entry on, and the cluster has not begun with a
  /// restore.
  bool has_whole_history() const {
    return founded_through(*this) == raft::Index() && entries.good_through({}) == entries.last();
  }
  /// Returns the evidence as it would be after a rollback to `examination.previous`.
  Evidence rolled_back() const;
  /// Returns the term of the entry, if the WAL has it intact.
  std::optional<raft::Term> good_term(raft::Index index) const {
    const auto* run = entries.find(index);
    return run != nullptr && run->kind == EntryKind::kGood ? std::optional(run->term)
                                                           : std::nullopt;
  }
  /// Returns the term that the entry or a snapshot record shows, even if it is corrupt, or 0.
  raft::Term term_of(raft::Index index) const;
  /// Whether the WAL has an intact entry with this index and term.
  bool has_entry(raft::SnapshotMark entry) const { return good_term(entry.index) == entry.term; }
  /// Whether the WAL has an intact entry of another term at the snapshot's index. The snapshot then
  /// came from a leader, and says nothing about the entries of this WAL.
  bool contradicts(raft::SnapshotMark snapshot) const {
    return good_term(snapshot.index).value_or(snapshot.term) != snapshot.term;
  }
  /// Returns the last entry that the WAL has, or is known to have had.
  raft::Index last_known() const {
    return std::max({entries.last(), state.commit, synced_through});
  }
  bool member_would(Outcome outcome) const { return member && member->outcome == outcome; }
  /// Whether the member starts without its peers, and without a loss that it knows of.
  bool member_starts() const { return member && member->outcome <= Outcome::kRepairs; }
  bool member_ends_at(Case row) const { return member && member->cases.back() == row; }
  /// Whether the directory may be the only copy of writes that its cluster has lost. The marker
  /// says so, unless the member would ignore it, as it does after a restore. No repair may change
  /// such a directory, and a leader's database that its WAL does not record is ignored.
  bool holds_lost_writes() const {
    return !lost_commit.empty() && (!member || member_ends_at(Case::kLostCommit));
  }
  bool member_passes(Case row) const { return member && std::ranges::contains(member->cases, row); }
  /// Whether the member takes `row` for a WAL that has lost entries which the database has applied.
  bool ends_before_database(Case row) const {
    return member_passes(row) && applied() > last_known();
  }
  /// Whether a file or the member's decision shows that acknowledged entries may be missing.
  bool is_known_incomplete() const {
    return lost_data || ends_before_sync || ends_before_database(Case::kUnrepairableWal) ||
           ends_before_database(Case::kCorruptDatabase) || member_passes(Case::kLostEntries) ||
           member_ends_at(Case::kNoCopy) || member_would(Outcome::kStartsIncomplete);
  }
  /// Whether a sole voter refuses the end of its WAL as a torn write, because it has no database.
  bool is_cut_without_database() const {
    return member_ends_at(Case::kNoCopy) && !faults.empty() && !db;
  }
  /// A crash before the first commit on a restored database looks like a replaced database.
  bool may_be_newly_restored() const {
    return member_would(Outcome::kStarts) &&
           examination.doubt == Examination::Doubt::kNoCommonWrite &&
           applied() == founded_through(*this);
  }
};

/// Fails with kFailedPrecondition and the member's advice if Evidence::holds_lost_writes().
Result<> check_no_lost_commit(const Evidence& evidence);

/// Returns the last snapshot record up to `committed` that contradicts an entry, or index 0.
raft::SnapshotMark overruling_mark(const Evidence& e, raft::Index committed);
/// Whether corruption that no crash can explain may have destroyed an entry that was acknowledged,
/// although no file shows that. The entries up to `known` are accounted for.
bool has_corrupt_end(const Evidence& evidence, raft::Index known);

// Checks that the database, the WAL and the `.snap` files come from the same cluster history. If
// they do not, each file may be valid and the member may start, but it would serve data that no
// other member has. These functions do no I/O.

struct Mismatch {
  std::string why;
  /// The `.snap` file that does not match the WAL. Empty if the database is the mismatched file.
  std::string snap{};
};

/// Returns the IDs of all members that the WAL mentions. `e.identity` must be set.
std::set<std::uint64_t> ids_in_log(const Evidence& e);

/// Compares terms, members and `evidence.examination`. The result is empty if they all match.
std::vector<Mismatch> mismatches_of(const Evidence& evidence);

/// Returns the index of the last snapshot that does not follow from the WAL's own entries, or 0 if
/// there is none. Such a snapshot came from the leader, so the local entries up to that index may
/// never have been committed.
raft::Index superseded_through(const Evidence& evidence);

}  // namespace truss::waltool
