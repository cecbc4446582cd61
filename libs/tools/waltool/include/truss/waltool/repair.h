#pragma once

#include <string>
#include <vector>

#include "truss/apply/offline_apply.h"
#include "truss/snap/v2_store.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/losses.h"

namespace truss::waltool {

/// Locks on all segments of a log, so that no member can start on it. Dropped by the destructor.
class LogLock {
 public:
  /// *Errors:* kUnavailable with the segment's path if somebody holds it; I/O.
  static Result<LogLock> take(FileSystem& fs, const DataDir& dir);

 private:
  std::vector<std::unique_ptr<File>> files_;
};

/// Atomically exchanges the directories `wal` and `other`, and then moves back what is not a file
/// of the log. *Errors:* I/O. *Durability:* the names in `wal` and in its parent are on disk.
Result<> exchange_logs(const Services& env, const std::string& wal, const std::string& other);

/// A log that is put together beside the old one, in `WAL.walctl-tmp`. It gets the good entries of
/// the old log in (base, last], which must be without a gap.
struct NewLog {
  wal::Identity identity;
  wal::SnapshotRecord base;
  raft::Index last;
  raft::HardState state;
  std::uint64_t segment_bytes = 0;  ///< of disk taken ahead, and where it is cut
  bool drops_conf_changes = false;  ///< put empty entries in the place of membership changes

  /// Writes it under its temporary name, which an interruption removes while the result exists.
  /// *Errors:* kCorruption if the log no longer reads as the evidence says; I/O.
  /// *Durability:* it is on disk.
  Result<tool::Unfinished> write(const Services& env, const Evidence& evidence) const;
  /// Puts it in the place of the old one, which gets the name `kept`. Atomic: at every instant
  /// there is one whole log or the other. *Durability:* names are on disk.
  static Result<> put_in_place(const Services& env, const DataDir& dir, const std::string& kept);
  /// Its folder while it is being put together.
  static std::string path_of(const DataDir& dir) { return dir.wal + ".walctl-tmp"; }
};

/// Streams the entries of `range`, all of which `evidence` shows to be intact. The result refers to
/// the first two arguments, and fails with kCorruption if the WAL has changed since.
apply::EntrySource entry_source(FileSystem& fs, const Evidence& evidence, IndexRange range);
/// Calls apply::apply_offline() for the database `path`, which is a private copy.
Result<> apply_entries(FileSystem& fs, const std::string& path, const apply::EntrySource& entries,
                       const apply::Rollback& rollback = {},
                       const apply::RevisionObserver& observe = {});
/// Writes a `.snap` file at `mark`, with the owner of the db. Returns its conf state.
/// *Errors:* I/O. *Durability:* file and name are on disk.
Result<raft::ConfState> save_snapshot(const Services& env, const DataDir& dir,
                                      raft::SnapshotMark mark,
                                      const snap::V2Membership& membership);

/// The first of `path.1`, `path.2` … that is free.
std::string free_name(FileSystem& fs, const std::string& path);
/// Returns `path` if it is free, or else free_name().
std::string unused_path(FileSystem& fs, const std::string& path);

/// Renames a file of the member to `path.broken` or `path.broken.N`, and returns the new path.
/// *Errors:* I/O. *Durability:* none before a sync of the file's directory.
Result<std::string> mark_broken(FileSystem& fs, const DataDir& dir, const std::string& path);

/// What repair() does or would do, a line each.
std::vector<std::string> repair_steps(const Evidence& evidence, const Judgement& judgement);

/// Makes the checks with which repair() begins. *Errors:* kFailedPrecondition.
Result<> check_repair(const Evidence& evidence, const Judgement& judgement);

/// Carries out `judgement.repair`, and returns the steps. Every replaced file is kept under another
/// name. After RepairKind::kRecover, or with `then_repairs_wal`, the caller must judge the files
/// again. `accepted` applies to RepairKind::kRecover.
/// *Errors:* kFailedPrecondition if the plan refuses; kUnavailable if a member holds the log; I/O.
/// *Durability:* everything is on disk when it returns; a crash leaves the old log or the new one.
Result<std::vector<std::string>> repair(const Services& env, const Evidence& evidence,
                                        const Judgement& judgement,
                                        const AcceptedLosses& accepted = {});

}  // namespace truss::waltool
