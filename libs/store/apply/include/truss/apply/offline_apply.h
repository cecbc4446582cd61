#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "truss/apply/vocabulary.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/raft/types.h"
#include "truss/snap/v2_store.h"

/// Changes the database of a member that is not running.
/// Thread: one; the functions block.
namespace truss::apply {

/// A database file that no process has open, and the system interfaces to open it with.
struct OfflineDatabase {
  Runtime& runtime;
  FileSystem& files;
  Process& process;
  Logger& logger;
  std::string path;
};

using EntryVisit = std::function<Result<>(const raft::Entry&)>;
/// Passes consecutive entries to the visitor, and stops at its first error. It may be called twice.
using EntrySource = std::function<Result<>(const EntryVisit&)>;

/// Receives the index of each applied entry, and the revision after it.
using RevisionObserver = std::function<void(raft::Index, std::int64_t)>;

/// Describes a database whose keys and consistent index were rolled back to an earlier entry, while
/// its other buckets are still those of the entry `from`. Entries up to `from` then change only
/// keys, leases and alarms, so none of them may have changed what a user is permitted to do.
struct Rollback {
  raft::Index from{};
  std::vector<std::int64_t> leases{};  ///< existed at the earlier entry; granted if missing
  bool clears_alarms = false;          ///< clear all alarms, as none was active then
};

/// Applies entries as a running member would, including permission checks, leases and alarms. The
/// first entry must follow the database's consistent index. Equal databases get equal keys and
/// compaction marks. Only one entry is held in memory at a time.
/// Errors: kCorruption; kFailedPrecondition for data of an unknown release; I/O.
/// Durability: the result is on disk. After a crash, the database holds a prefix of the entries.
Result<> apply_offline(const OfflineDatabase& db, const EntrySource& entries,
                       const Rollback& rollback = {}, const RevisionObserver& observe = {});

/// The state from which replay_offline() starts.
struct ReplayStart {
  CompatLevel level = kDefaultLevel;
  std::uint32_t max_learners = UINT32_MAX;
  snap::V2Membership membership{};  ///< as it was before the first entry
  Rollback rollback{};
};

/// Works like apply_offline(), but `entries` may begin before the database's consistent index. Such
/// entries change only the membership. Returns the membership after the last entry.
Result<snap::V2Membership> replay_offline(const OfflineDatabase& db, const ReplayStart& start,
                                          std::span<const raft::Entry> entries);

/// Raises the revision by `bump`, marks all earlier revisions as compacted, and returns the new
/// revision. The database must have applied every entry of its WAL: a later transaction that
/// compares a revision would otherwise change its outcome. The WAL must start after those entries,
/// because no replay can reproduce the bump.
/// Errors: kInvalidArgument if the revision would overflow; I/O.
/// Durability: both versions of the tree in the file have the bump, so a rollback cannot lose it.
Result<std::int64_t> bump_database(const OfflineDatabase& db, std::uint64_t bump);

}  // namespace truss::apply
