#pragma once

#include "truss/common/bytes.h"
#include "truss/mvcc/requests.h"

namespace google::protobuf {
class Message;
}

/// Rare KV requests that are put into other words before they are served.
namespace truss::api {

/// Up to 3.6 etcd reads a `range_end` that is sent but empty as "no end", in requests that don't go
/// through the log. Says so in `request`, which was parsed from `sent`; any other stays as it is.
void open_empty_range_ends(google::protobuf::Message& request, ByteView sent);

/// Whether a range of the txn's top level names a revision.
bool has_dated_range(const mvcc::TxnRequest& txn);
/// The encoded txn with each such range inside a txn of its own.
SharedBytes nest_dated_ranges(ByteView txn);
/// Gives the result of such a txn the shape of the one that was `asked`.
void unnest_dated_ranges(const mvcc::TxnRequest& asked, mvcc::TxnResult& result);

}  // namespace truss::api
