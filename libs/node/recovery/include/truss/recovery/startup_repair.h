#pragma once

#include <vector>

#include "truss/recovery/corrupt_pages.h"
#include "truss/recovery/peer_messages.h"
#include "truss/recovery/peer_rpc_service.h"
#include "truss/recovery/replayable_wal.h"

namespace truss::recovery {

/// A database that is corrupt, unreadable, missing or too old for the WAL, and the means of repair.
struct DatabaseFault {
  DatabaseCorruption damage;
  ReplayableWal wal;  ///< it has an identity
  std::vector<Member> peers;
  bool trusts_own_file = true;    ///< false if records with valid checksums cannot be decoded
  bool needs_peer_state = false;  ///< the member's own state cannot repair its corrupt WAL
  /// Only the database that is to be replaced shows that the WAL has lost its end. The repair
  /// therefore writes `member/lost-data` first.
  bool proves_lost_end = false;
};

/// Replaces the database of a member that has not started. The first of these that works is taken:
///
/// 1. The member's own state, with the corrupt ranges filled in from its peers.
/// 2. An empty database, if the WAL is complete.
/// 3. The state of a peer. Only the ranges that the member's own file cannot supply are fetched.
///
/// While it waits for its peers, the member serves its intact records to them.
///
/// Errors: one line that names the lost records and says what to do. Nothing was changed then,
/// except that a proof of lost writes leaves its marker file (see lost_commit.h).
/// Thread: the one that starts the server. Durability: the new database is on disk under its name.
Result<> repair_database(const DatabaseFault& fault, const Settings& config, const Services& env,
                         PeerRpcService& peer_rpc);

/// Returns the state that repair_database() would reach without any peer, and writes nothing. The
/// state has the index 0 if the WAL would be replayed. Errors: one line that names the lost
/// records.
Result<DatabaseState> rehearse_database_repair(const DatabaseFault& fault, const Settings& config,
                                               const Services& env, PeerRpcService& peer_rpc);

/// Returns the `walctl fsck` command for the member's directory.
std::string fsck_command(const Settings& config);
/// Says how to recover the only member if its corrupt database cannot be repaired.
std::string salvage_advice(const Settings& config);

}  // namespace truss::recovery
