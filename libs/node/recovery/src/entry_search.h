#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/raft/snapshot_mark.h"
#include "truss/recovery/peer_rpc_service.h"
#include "truss/wal/salvage.h"

namespace truss::recovery {

/// Finds out whether a member could catch up, before it replaces its WAL. Meanwhile, the member
/// serves its own entries to peers that do the same. The rules are those of LogGap.
///
/// Returns a text that names the lost entries if, for ten election timeouts, all voters lack them
/// and cannot elect a leader. Returns nullopt as soon as the member can catch up, or if a voter has
/// not responded in time. Changes nothing.
/// \param log  what is left of the WAL; its identity and its last entry must be known
/// \param end  the last entry before the first gap
/// \param members  including this member
/// \param patience  how long to wait for a voter's first response; at least ten election timeouts
/// Errors: the peer port cannot be opened. Thread: the one that starts the server.
Result<std::optional<std::string>> find_entries_without_copy(
    const wal::Salvage& log, raft::SnapshotMark end, const std::vector<Member>& members,
    Duration patience, const Settings& config, Clock& clock, PeerRpcService& peer_rpc);

}  // namespace truss::recovery
