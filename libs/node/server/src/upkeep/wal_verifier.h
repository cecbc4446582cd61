#pragma once

#include "consensus/replication/wal_thread.h"
#include "state/this_member.h"

namespace truss::server {

/// Verifies the WAL records before `end`, which the start has skipped, in the background. If one is
/// corrupt, the next start reads the whole WAL and repairs it. `executor` must be the one that
/// purges segments, and must stop before the other arguments are destroyed. Thread: any.
void verify_skipped_wal(ThisMember& member, Executor& executor, WalThread& wal,
                        const wal::ResumePoint& end);

}  // namespace truss::server
