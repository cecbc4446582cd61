#pragma once

#include <cstdint>
#include <string>

#include "truss/proto/rpc.pb.h"

/// The keys of etcd's locks and elections, as its clients' concurrency packages know them, too:
/// below `NAME/` stands one key for each session, named by its lease, and the oldest has it.
namespace truss::api {

/// Of the session in the queue for `name`.
std::string session_key(const std::string& name, std::int64_t lease);
/// The oldest key for `name`.
etcdserverpb::RangeRequest oldest_key(const std::string& name);
/// The youngest key for `name` that is as old as `revision` at least.
etcdserverpb::RangeRequest key_before(const std::string& name, std::int64_t revision);
/// True if `key` was made in `revision`; 0: if there is none.
etcdserverpb::Compare made_in(const std::string& key, std::int64_t revision);
etcdserverpb::RequestOp get(const std::string& key);
etcdserverpb::RequestOp put(const std::string& key, const std::string& value, std::int64_t lease);
etcdserverpb::RequestOp remove(const std::string& key);

}  // namespace truss::api
