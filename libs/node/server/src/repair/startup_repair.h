#pragma once

#include "repair/repair_desk.h"

namespace truss::server {

/// What the failed start has shown, beyond what the database file shows.
struct StartFailure {
  bool store_failed =
      false;  ///< the store could not decode the records, whatever their checksums say
  bool needs_peer_database =
      false;  ///< the WAL is corrupt, and cannot be repaired from the member's own state
};

/// Repairs the database of a member that has failed to start, if the database is the cause: it is
/// corrupt, unreadable, missing, or too old for the WAL. The first of these that works is taken:
///
/// 1. The member's own state, with the corrupt ranges filled in from its peers.
/// 2. An empty database, if the WAL is complete.
/// 3. The state of a peer. Only the ranges that the member's own file cannot supply are fetched.
///
/// While it waits for its peers, the member serves its intact records to them.
///
/// Returns whether the database was replaced, so that the start should be tried again.
/// Errors: one line that names the lost records and says what to do. Nothing was changed then.
/// Thread: the one that starts the server. Durability: the new database is on disk under its name.
Result<bool> repair_database_at_start(const Config& config, const Environment& environment,
                                      RepairDesk& desk, StartFailure failure);

}  // namespace truss::server
