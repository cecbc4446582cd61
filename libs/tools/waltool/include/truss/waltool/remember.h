#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/waltool/judge.h"

/// Gives a stopped member's directory another membership, in place: the way on after a lost quorum.
///
/// The log is put aside for a new one that begins with a snapshot of what the db has applied, goes
/// on with the entries behind it, and belongs to the new cluster; the db gets the new members. A
/// start sees the old directory, the new one, or is refused: while the pieces change, the new log
/// is sealed (truss/datadir/sealed_wal.h).
namespace truss::waltool {

/// The cluster that a directory is to belong to.
struct NewCluster {
  std::uint64_t id = 0;
  raft::NodeId self;                       ///< whose directory it becomes
  std::vector<cluster::Member> members{};  ///< all vote; ids ascending
};

/// How the log goes on. Membership changes among the entries kept become empty entries.
struct RememberPlan {
  raft::SnapshotMark base;  ///< the snapshot that the new log begins with
  raft::Index last;         ///< last entry kept; those that were never committed stay too
  raft::HardState state;    ///< without a vote: it was for a member of another cluster
  /// If this is not 0, a copy of the database applies all entries, gets this much added to its
  /// revision, and replaces the database. `base` is then the last entry.
  std::uint64_t bump_revision = 0;
};

/// *Errors:* kFailedPrecondition if the verdict allows no repair, without a db, or if the db has
/// applied nothing or is to be replaced by one that was received.
Result<RememberPlan> plan_remember(const Evidence& evidence, const Judgement& judgement,
                                   std::uint64_t bump_revision = 0);

/// Returns a text that is equal for all copies of one directory, and differs for other data. It
/// reads all keys, without a lock. *Errors:* kCorruption; I/O.
Result<std::string> content_id(FileSystem& fs, const Evidence& evidence);

/// Makes the checks with which remember() begins, without a lock. *Errors:* those of remember().
Result<> check_remember(const Services& env, const Evidence& evidence, const NewCluster& cluster);

/// What remember() does or would do, a line each.
std::vector<std::string> remember_steps(const Evidence& evidence, const RememberPlan& plan,
                                        const NewCluster& cluster);

/// Does it. Returns what was done.
/// *Errors:* kAlreadyExists if an earlier call can still be undone; kInvalidArgument for a cluster
/// or a member that the directory knows already; kUnavailable if a process holds log or db; I/O.
/// *Durability:* everything is on disk when it returns; after a crash on the way the directory is
/// the old one, or takes no start before undo_remember().
Result<std::vector<std::string>> remember(const Services& env, const Evidence& evidence,
                                          const RememberPlan& plan, const NewCluster& cluster);

/// Puts everything back, also after a remember() that was broken off, and removes the undo file.
/// *Errors:* kFailedPrecondition if a member has run on the directory since; kCorruption for a
/// damaged undo file; kUnavailable; I/O. *Durability:* as remember().
Result<std::vector<std::string>> undo_remember(const Services& env, const DataDir& dir,
                                               const std::string& undo_file);

}  // namespace truss::waltool
