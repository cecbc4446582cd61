#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/raft/types.h"

/// Changes the database of a member that is not running. Recoveries use this to raise the revision.
/// Thread: one; the functions block.
namespace truss::server {

/// A database file that no process has open, and the system interfaces to open it with.
struct OfflineDatabase {
  Runtime& runtime;
  FileSystem& files;
  Process& process;
  Logger& logger;
  std::string path;
};

/// Applies `entries` as a running member would, including permission checks, leases and alarms. The
/// entries must be consecutive, and the first must follow the database's consistent index. Equal
/// databases get equal keys and compaction marks.
/// Errors: kCorruption; kFailedPrecondition for data of an unknown release; I/O.
/// Durability: the result is on disk. After a crash, the database holds a prefix of the entries.
Result<> apply_offline(const OfflineDatabase& db, const std::vector<raft::Entry>& entries);

/// Raises the revision by `bump`, marks all earlier revisions as compacted, and returns the new
/// revision. The database must have applied every entry of its WAL: a later transaction that
/// compares a revision would otherwise change its outcome. The WAL must start after those entries,
/// because no replay can reproduce the bump.
/// Errors: kInvalidArgument if the revision would overflow; I/O.
/// Durability: both versions of the tree in the file have the bump, so a rollback cannot lose it.
Result<std::int64_t> bump_database(const OfflineDatabase& db, std::uint64_t bump);

}  // namespace truss::server
