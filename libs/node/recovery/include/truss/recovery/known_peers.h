#pragma once

#include <vector>

#include "truss/recovery/replayable_wal.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Returns the other members of the cluster, as far as a damaged data directory reveals them. They
/// come from the newest readable snapshot and the WAL. If those are incomplete, the database and
/// `--initial-cluster` add to them; a member known only from that flag has the ID 0.
std::vector<Member> known_peers(const DataDir& dir, const Settings& config, FileSystem& files,
                                const ReplayableWal& wal);
std::vector<Member> known_peers(const DataDir& dir, const Settings& config, FileSystem& files);

/// Whether `--initial-cluster` lists these peer URLs, so that they are known without any file.
bool in_initial_cluster(const Settings& config, const Member& peer);

}  // namespace truss::recovery
