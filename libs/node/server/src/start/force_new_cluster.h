#pragma once

#include "start/bootstrap.h"

namespace truss::server {

/// Makes this member the only one of its cluster, keeping its data: drops entries above the commit
/// index, appends AddNode(self) if it was no member or a learner and RemoveNode for every other
/// one, and takes them for committed. Source: etcdserver.createConfigChangeEnts; what becomes of a
/// learner is our own thought: alone it could never lead.
/// A follower may have heard that an entry is committed and not have it on disk yet; the raft loop
/// puts it there within two ticks. The only voter of a cluster keeps its entries. For others, only
/// the commit index in `opened` counts, which open_data_dir() has raised to what the db has
/// applied: the new entries must not take indexes that it would skip. Errors: kCorruption for an
/// undecodable membership entry; kFailedPrecondition, before anything is written, if this member
/// was removed from its cluster. Durability: the entries are on disk, and that they are committed.
Result<> force_new_cluster(const Config& config, Opened& opened, Logger& logger);

/// Raises the revision by `config.bump_revision` after force_new_cluster(), and closes the
/// directory. The database first applies all entries. The WAL is then replaced by one that starts
/// with a snapshot, so that neither a new member nor a repair replays the history without the bump.
/// Errors: those of apply_offline() and bump_database(); I/O. Durability: everything is on disk.
/// After a crash, the directory is intact but may lack the bump.
Result<> bump_forced_cluster(const Config& config, const Environment& env, Opened opened);

}  // namespace truss::server
