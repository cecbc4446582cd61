#pragma once

#include "truss/common/bytes.h"
#include "truss/mvcc/requests.h"

namespace google::protobuf {
class Message;
}

/// Rewrites of uncommon KV requests, applied before they are served.
namespace truss::api {

/// etcd 3.4 treats a `range_end` that is present but empty as unbounded in requests that do
/// not go through raft. This function makes that explicit in `request`, which was parsed from
/// `sent`. Other requests are unchanged.
void open_empty_range_ends(google::protobuf::Message& request, ByteView sent);

/// Whether a top-level range of the transaction specifies a revision.
bool has_range_with_revision(const mvcc::TxnRequest& txn);
/// Returns the encoded transaction with each top-level range that specifies a revision wrapped in
/// its own nested transaction.
SharedBytes nest_ranges_with_revision(ByteView txn);
/// Undoes nest_ranges_with_revision() in `result`, so that it matches the original request `asked`.
void unnest_ranges_with_revision(const mvcc::TxnRequest& asked, mvcc::TxnResult& result);

}  // namespace truss::api
