#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/recovery/opening.h"
#include "truss/recovery/peer_rpc_service.h"
#include "truss/recovery/settings.h"

/// A member that holds committed entries which its cluster has lost stops, and writes the marker
/// file `member/lost-commit`. The directory may be the only copy of those entries, so no start and
/// no repair changes it until an operator has chosen one side. Thread: any.
namespace truss::recovery {

/// Replaces the marker file atomically. The file is durable on return. A failure is only logged,
/// because the next start then finds the same proof again.
void record_lost_commit(const Services& env, const DataDir& dir, const LostCommit& proof);
/// Sends the report to each peer, and waits for the responses.
/// Thread: the one that starts the server.
void notify_peers(const LostCommit& proof, const Settings& config, PeerRpcService& peer_rpc);
/// Returns nullopt if there is no marker file. An unreadable file yields a value without a member.
std::optional<LostCommit> load_lost_commit(FileSystem& files, const DataDir& dir);
/// Removes the marker file, if there is one. The removal is durable on return.
Result<> clear_lost_commit(FileSystem& files, const DataDir& dir);

/// Whether the marker still describes the files, which `opening` has examined. It does not after
/// `walctl reset-members` has changed both IDs, or after a restore has replaced the WAL.
bool applies_to(const LostCommit& proof, const Result<OpenPlan>& opening);

/// Returns one line that says why the member does not serve, and what to do.
std::string lost_commit_advice(const LostCommit& proof, const DataDir& dir);
/// Returns the same for a member whose cluster was restored without it. `peer` names a member of
/// the restored cluster.
std::string not_restored_advice(const std::string& peer, const Settings& config);

}  // namespace truss::recovery
