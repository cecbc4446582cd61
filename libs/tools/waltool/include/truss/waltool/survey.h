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

/// One member's directory, and what the comparison with the others has found.
struct Survivor {
  wal::Identity identity() const { return files.identity.value_or(wal::Identity()); }

  std::string dir;
  Evidence files;
  Verdict verdict{};
  raft::Index commit{};       ///< highest index that it knows to be committed
  raft::Term last_term{};     ///< of the last usable entry
  raft::Index usable_last{};  ///< last entry that it holds, by log or db, with all before it
  /// The revision of the database, or 0. Directory::served_revision() adds what the WAL has.
  std::int64_t revision = 0;
  MemberIds members{};      ///< as its db has them, else its newest .snap
  Divergence divergence{};  ///< as compare_histories() has it
  std::string loses{};      ///< filled by rank()
  /// Its files don't belong together, or its db is damaged beyond repair.
  bool unusable = false;
  /// By compare_dbs(): the directory of one whose db holds something else, and how.
  std::string other_db{};
  std::string db_difference{};
  bool complete = false;  ///< the directory has every entry that the member acknowledged
};

Survivor survivor_of(std::string dir, const Evidence& evidence);

/// Compares the WALs entry by entry, by type, term and payload, and fills `divergence`; its `first`
/// stays 0 if no other WAL diverges. Uses 4 bytes of memory per entry. If the WALs diverge, the
/// comparison takes three times as long as reading them once. *Errors:* those of each_entry().
Result<> compare_histories(FileSystem& fs, std::vector<Survivor>& survivors);

/// Equal logs don't prove equal keys: members restored from different backups have the same ids and
/// entries. Compares the dbs with each other, after `divergence` is filled.
/// *Errors:* kUnavailable if a db was written to each time; I/O.
Result<> compare_dbs(FileSystem& fs, std::vector<Survivor>& survivors);

/// Sorts the best to the front: where logs differ, who has what a majority committed; then raft's
/// own rule, last term, then last index; then a directory that needs no repair; then what the db
/// has applied. Fills `loses`. Invariant: they are different members of one cluster.
void rank(std::vector<Survivor>& survivors);

}  // namespace truss::waltool
