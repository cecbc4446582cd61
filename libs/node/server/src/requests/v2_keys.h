#pragma once

#include <string>
#include <vector>

#include "requests/log_request.h"
#include "truss/raft/types.h"

/// What clients of the v2 API left in the log of an etcd with `--enable-v2`: this member has no v2
/// store to keep it in.
namespace truss::server {

/// Whether the request writes a key, user or role of the v2 API.
bool writes_v2_key(const LegacyRequest& request);

/// Releases since 3.6 refuse a log that has such a request after its snapshot. Errors:
/// kFailedPrecondition, naming the first.
Result<> refuse_v2_keys(const std::vector<raft::Entry>& entries, const std::string& where);

}  // namespace truss::server
