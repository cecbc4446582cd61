#pragma once

#include <cstdint>
#include <string>

#include "truss/proto/rpc.pb.h"

/// The key layout of etcd's locks and elections, which the clients' concurrency packages share.
/// Each session has one key under `NAME/`, named after its lease. The oldest key holds the lock or
/// leads.
namespace truss::api {

/// Returns the key of the session with `lease` in the queue for `name`.
std::string session_key(const std::string& name, std::int64_t lease);
/// Returns a request for the oldest key in the queue for `name`.
etcdserverpb::RangeRequest oldest_key(const std::string& name);
/// Returns a request for the newest key in the queue for `name` created at or before `revision`.
etcdserverpb::RangeRequest key_before(const std::string& name, std::int64_t revision);
/// Returns a comparison that holds if `key` was created at `revision`. Revision 0 means that the
/// key does not exist.
etcdserverpb::Compare created_at(const std::string& key, std::int64_t revision);
/// Returns a comparison that holds if `key` does not exist. Its form tells the other members that
/// the call runs on a Truss member; see server::KeySharing.
etcdserverpb::Compare absent(const std::string& key);
etcdserverpb::RequestOp get(const std::string& key);
etcdserverpb::RequestOp put(const std::string& key, const std::string& value, std::int64_t lease);
etcdserverpb::RequestOp remove(const std::string& key);
/// Returns a put that changes only the modification revision and the version of `key`.
etcdserverpb::RequestOp rewrite(const std::string& key);
/// Returns a transaction that deletes `key`, which was created at `revision`, from the queue for
/// `name`. The oldest key may have been granted to another call, so it is deleted only if the
/// caller is its `creator` and it has not been written since.
etcdserverpb::TxnRequest withdrawal(const std::string& name, const std::string& key,
                                    std::int64_t revision, bool creator);
/// Returns a transaction that runs `withdrawal` only if `key` has not been written since `user`
/// created it at `revision`. The member proposes it with its own rights, so it names that user.
etcdserverpb::TxnRequest on_behalf_of(const std::string& user, const std::string& key,
                                      std::int64_t revision, etcdserverpb::TxnRequest withdrawal);

}  // namespace truss::api
