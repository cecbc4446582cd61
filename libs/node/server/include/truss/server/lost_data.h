#pragma once

#include <string>

#include "truss/server/config.h"

namespace truss::server {

/// Whether the cluster has heard from this member itself, which therefore had a log. Founders have
/// their names from the beginning, but client URLs only once they ran.
inline bool has_run(const Member& member) { return !member.client_urls.empty(); }

/// One line for a member that lost its data: what is wrong, and the commands that mend it.
std::string lost_data_advice(const Config& config, raft::NodeId id);

/// Path of the file that marks a directory as founded by mistake, by a member that had run before.
/// Such a directory holds the founding entries alone, and is refused.
std::string lost_data_mark(const Config& config);

}  // namespace truss::server
