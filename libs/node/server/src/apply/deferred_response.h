#pragma once

#include "truss/common/executor.h"
#include "truss/mvcc/response_reads.h"
#include "truss/server/callbacks.h"

namespace truss::server {

/// Runs the deferred reads of an applied request on `executor`, so that they do not delay later
/// entries, and then calls `done` there. If the executor stops first, `done` gets `stopped`.
void complete_response(Executor& executor, mvcc::ResponseReads reads, ApplyResponse response,
                       ApplyCallback done);

}  // namespace truss::server
