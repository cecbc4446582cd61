#pragma once

#include <span>
#include <string>

#include "truss/apply/log_request.h"
#include "truss/raft/types.h"

/// Detects v2 API writes in a log from an etcd that ran with `--enable-v2`. Truss has no v2 store
/// to apply them to.
namespace truss::apply {

/// Whether the request writes a key, user or role of the v2 API.
bool writes_v2_key(const LegacyRequest& request);

/// Returns one line that says why a member stops at `entry`, which writes the v2 key `path`, and
/// what to do.
std::string v2_write_advice(const raft::Entry& entry, const std::string& path);

/// Fails with kFailedPrecondition if the v2 store of `snapshot` has a key, user or role. `where`
/// begins the message.
Result<> reject_v2_keys(const raft::Snapshot& snapshot, const std::string& where);

/// Fails with kFailedPrecondition if an entry writes a v2 key, and names the first such entry. etcd
/// 3.6 and later also reject a log that has such an entry after its snapshot.
Result<> reject_v2_keys(std::span<const raft::Entry> entries, const std::string& where);

}  // namespace truss::apply
