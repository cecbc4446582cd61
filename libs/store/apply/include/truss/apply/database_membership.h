#pragma once

#include "truss/apply/db_summary.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/record.h"

/// Reads the membership from the database, for snapshots that have no v2 data. etcd 3.8 writes no
/// `.snap` files and sends such snapshots, and etcd 3.7 accepts both. Thread: any.
namespace truss::apply {

/// Returns the members as the database lists them, sorted by ID.
snap::V2Membership stored_membership(const DbSummary& db);

/// Returns the membership at the database's consistent index.
snap::V2Membership membership_of(const DbSummary& db);

/// Returns the membership at a snapshot that arrived with the database `db`. The database may be
/// newer than the snapshot. The result then lists the members of the snapshot's configuration, so
/// that the later membership changes still apply.
snap::V2Membership membership_at(const raft::SnapshotMetadata& snapshot, const DbSummary& db);

/// Whether the database can replace the `.snap` file of `record`, a snapshot that it covers. Before
/// etcd 3.6, the member list in the database could be wrong without anyone noticing.
bool replaces_snap_file(const DbSummary& db, const wal::SnapshotRecord& record);

}  // namespace truss::apply
