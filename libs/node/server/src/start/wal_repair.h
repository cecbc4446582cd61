#pragma once

#include "repair/repair_desk.h"
#include "start/data_dir.h"

namespace truss::server {

/// The code of the error that says that the WAL can be repaired only from the database of a peer.
inline constexpr Code kNeedsPeerDatabase = Code::kOutOfRange;

/// Examines a data directory as examine() does, but first repairs a corrupt WAL or `.snap` file.
///
/// The repair writes a new WAL from the database and the entries that are left. If the new WAL
/// lacks anything that the member may have acknowledged, the lost-data marker is saved first, and
/// the member catches up after it has started. Before that, it may wait for its peers; see
/// find_entries_without_copy(). The lost entries are given up with --force-new-cluster, and in a
/// copy of the only member of a cluster. A repair that a crash has interrupted is completed or
/// repeated.
///
/// Errors: those of examine(); kCorruption or kNeedsPeerDatabase, with advice, if the WAL cannot or
/// may not be repaired, in which case nothing was changed; I/O.
Result<Verdict> examine_and_repair_wal(const DataDir& dir, const Config& config,
                                       const Environment& env, Executor& helper, RepairDesk& desk);

}  // namespace truss::server
