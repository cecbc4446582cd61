#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/waltool/judge.h"

/// After a lost quorum: which of the remaining directories to go on with.
namespace truss::waltool {

// Checks whether the members of a cluster hold the same entries. Equal indexes and terms do not
// prove that: a member restarted with --force-new-cluster moves to the next term, and so do the
// remaining members when they elect a leader.

/// The keys that a range of entries writes.
struct WrittenKeys {
  static constexpr std::size_t kMaxListed = 1000;
  std::vector<std::string> keys;  ///< the first kMaxListed keys, in ascending order
  std::uint64_t count = 0;        ///< the total number of keys
};

/// Describes the part of a member's WAL that diverges from another member's WAL.
struct Divergence {
  raft::Index first;       ///< the first index at which another WAL has a different entry
  raft::Index last;        ///< the index of the last entry in this WAL
  bool committed = false;  ///< this member considers its entry at `first` committed
  bool alone = false;      ///< this member committed the entries alone, after --force-new-cluster
  bool majority = false;   ///< a majority committed the entries: `committed` and not `alone`
  WrittenKeys wrote;       ///< the keys that this member's entries write, starting at `first`
  WrittenKeys lacks;       ///< the keys that the divergent entries of WAL `other` write
  /// The position, in the input, of the best WAL that differs from this one.
  std::size_t other = 0;
};

struct LogOfMember {
  DataDir dir;
  raft::Index commit;  ///< the highest index that the member knows to be committed
};

/// Compares the WALs entry by entry, by type, term and payload. Returns one result per WAL; its
/// `first` is 0 if no other WAL diverges from it. Uses 4 bytes of memory per entry. If the WALs
/// diverge, the comparison takes three times as long as reading them once.
/// *Errors:* those of each_entry().
Result<std::vector<Divergence>> compare_histories(FileSystem& fs,
                                                  const std::vector<LogOfMember>& logs);

/// One member's directory in short.
struct Survivor {
  std::string dir;
  raft::NodeId node_id;
  std::uint64_t cluster_id = 0;
  Verdict verdict{};
  raft::Term term;          ///< of its hard state
  raft::Term last_term;     ///< of the last usable entry
  raft::Index usable_last;  ///< last entry that it holds, by log or db, with all before it
  raft::Index commit;       ///< highest index that it knows to be committed
  std::uint64_t consistent_index = 0;
  /// The revision of the database, or 0. Directory::served_revision() adds what the WAL has.
  std::int64_t revision = 0;
  MemberIds members;        ///< as its db has them, else its newest .snap
  Divergence divergence{};  ///< as compare_histories() has it
  std::string loses{};      ///< filled by rank()
  /// Its files don't belong together, or its db is damaged beyond repair.
  bool unusable = false;
  bool may_be_newly_restored = false;  ///< see Evidence::may_be_newly_restored()
  bool db_whole = false;
  bool db_read = false;   ///< `consistent_index` is known
  bool wal_only = false;  ///< see Evidence::is_wal_only()
  bool founded = false;   ///< from a snapshot, as far as the log goes back
  /// By compare_dbs(): the directory of one whose db holds something else, and how.
  std::string other_db{};
  std::string db_difference{};
  bool complete = false;            ///< the directory has every entry that the member acknowledged
  bool membership_pending = false;  ///< the WAL has a membership change that `members` lacks
  bool holds_lost_writes = false;   ///< the member has stopped, because its cluster lost writes
};

Survivor survivor_of(std::string dir, const Evidence& evidence);

/// Equal logs don't prove equal keys: members restored from different backups have the same ids and
/// entries. Compares the dbs with each other, after `divergence` is filled.
/// \param dirs  of the survivors, in their order
/// *Errors:* kUnavailable if a db was written to each time; I/O.
Result<> compare_dbs(FileSystem& fs, const std::vector<DataDir>& dirs,
                     std::vector<Survivor>& survivors);

/// Sorts the best to the front: where logs differ, who has what a majority committed; then raft's
/// own rule, last term, then last index; then a directory that needs no repair; then what the db
/// has applied. Fills `loses`. Invariant: they are different members of one cluster.
void rank(std::vector<Survivor>& survivors);

}  // namespace truss::waltool
