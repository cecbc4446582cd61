#pragma once

#include <string>
#include <vector>

#include "truss/apply/log_request.h"
#include "truss/raft/types.h"

/// Detects v2 API writes in a log from an etcd that ran with `--enable-v2`. Truss has no v2 store
/// to apply them to.
namespace truss::apply {

/// Whether the request writes a key, user or role of the v2 API.
bool writes_v2_key(const LegacyRequest& request);

/// Fails with kFailedPrecondition if an entry writes a v2 key, and names the first such entry. etcd
/// 3.6 and later also reject a log that has such an entry after its snapshot.
Result<> reject_v2_keys(const std::vector<raft::Entry>& entries, const std::string& where);

}  // namespace truss::apply
