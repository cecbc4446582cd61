#pragma once

#include <string>

#include "truss/server/config.h"

namespace truss::server {

/// Whether this member has ever published itself to the cluster, and therefore once had a WAL.
/// Initial members have names from the start, but have client URLs only after they have run.
inline bool has_run(const Member& member) { return !member.client_urls.empty(); }

/// Returns a one-line message for a member that lost its data, with the commands that replace it.
std::string lost_data_advice(const Config& config, raft::NodeId id);

/// Returns one line that says how to start a new cluster from the data directory of a member that
/// was removed, for when that directory is the last copy of the data.
std::string last_copy_advice(const Config& config);

/// Returns the path of the marker file for a data directory that was bootstrapped by mistake, by a
/// member that had run before. Such a directory holds only the bootstrap entries, and the member
/// refuses to start on it.
std::string lost_data_mark(const Config& config);

}  // namespace truss::server
