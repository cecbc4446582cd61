#pragma once

#include "start/bootstrap.h"

namespace truss::server {

/// Makes this member the only one of its cluster, and keeps its data. It commits the whole log, and
/// appends committed entries that add this member if it is missing, promote it if it is a learner,
/// and remove all other members. Source: etcdserver.createConfigChangeEnts. The promotion is
/// specific to Truss: a learner that is alone could never lead.
///
/// etcd drops the entries above the stored commit index, although they may have been acknowledged.
/// This function keeps them, and turns only the membership changes among them into empty entries.
/// It then opens `opened.wal` again, with `options`.
///
/// Errors: kCorruption for an undecodable membership entry; kFailedPrecondition, before anything is
/// written, if this member was removed from its cluster; I/O.
/// Durability: the new entries and their commit index are on disk.
Result<> force_new_cluster(const Config& config, const Environment& env,
                           const wal::Options& options, Opened& opened);

/// Raises the revision by `config.bump_revision` after force_new_cluster(), and closes the
/// directory. The database first applies all entries. The WAL is then replaced by one that starts
/// with a snapshot, so that neither a new member nor a repair replays the history without the bump.
/// Errors: those of apply_offline() and bump_database(); I/O. Durability: everything is on disk.
/// After a crash, the directory is intact but may lack the bump.
Result<> bump_forced_cluster(const Config& config, const Environment& env, Opened opened);

}  // namespace truss::server
