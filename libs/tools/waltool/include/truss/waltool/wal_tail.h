#pragma once

#include <cstdint>
#include <string>

#include "truss/waltool/directory.h"
#include "truss/waltool/repair.h"

/// Brings a copy of a stopped member's database to the state that the member would serve as the
/// only voter. The "tail" is the part of the WAL after the database's consistent index.
/// Thread: one that may block.
namespace truss::waltool {

/// Says which entries of the tail are to be applied.
struct TailPlan {
  std::uint64_t entries() const { return last.value() - applied.value(); }

  raft::Index applied{};  ///< the database's consistent index
  raft::Index last{};     ///< the last entry to apply, or `applied` if there is none
  /// How many of the last entries to apply are not known to be committed. They may have been
  /// acknowledged, which only other members know.
  std::uint64_t undecided = 0;
  /// Why the WAL cannot be applied without losing acknowledged writes; empty if it can.
  std::string problem{};
};

/// Selects all intact entries. A torn write that a crash has left at the end of the WAL is no
/// problem, and neither is a corrupt entry that the database has applied. `evidence.db` must be
/// set. Does no I/O.
TailPlan plan_tail(const Evidence& evidence);

struct WalTail {
  /// Streams the planned entries for apply_entries(). It fails if the WAL has changed since.
  apply::EntrySource entries(FileSystem& fs) const {
    return entry_source(fs, evidence, {plan.applied + 1, plan.last});
  }

  /// `paths.db` is the database from which a restart would continue. That is a `.snap.db` file if
  /// the WAL records a snapshot from the leader that the member has not installed yet.
  Evidence evidence;
  TailPlan plan;
};

/// Reads the data directory `path`, without a lock and without changing it. `wal_dir` is the
/// member's --wal-dir, and may be empty. The database is compared with the WAL if there is a tail,
/// or if `least` says so. Errors: kNotFound if it has no WAL; kCorruption if its database is
/// unreadable; I/O.
Result<WalTail> read_tail(FileSystem& fs, const std::string& path, const std::string& wal_dir,
                          Depth least = Depth::kFiles);

/// Returns a warning if the database at `db`, which has applied the entry `applied`, belongs to a
/// member whose WAL has later entries or cannot be found. Returns an empty string otherwise.
/// If etcd has written the database, this function reads the last segments of the WAL.
std::string warning_of_newer_entries(FileSystem& fs, const std::string& db, std::uint64_t applied);

/// Whether `path` is a directory that has a member's database, but not its WAL.
bool lacks_wal(FileSystem& fs, const std::string& path);

/// Checks that the WAL of the data directory `dir` can show all acknowledged writes. Reads the
/// whole WAL. Errors: kCorruption if the database is corrupt; kFailedPrecondition if the WAL is
/// missing, or cannot be applied for another reason.
Result<> check_wal_applies(FileSystem& fs, const std::string& dir);

}  // namespace truss::waltool
