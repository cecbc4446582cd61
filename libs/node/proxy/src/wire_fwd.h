#pragma once

/// Forward declarations of protobuf messages, so that only .cc files include the .pb.h headers.
namespace mvccpb {
class KeyValue;
}
namespace etcdserverpb {
class RangeRequest;
class RangeResponse;
class RangeStreamResponse;
class PutRequest;
class PutResponse;
class DeleteRangeRequest;
class DeleteRangeResponse;
class TxnRequest;
class TxnResponse;
class RequestOp;
class WatchRequest;
class WatchResponse;
class LeaseTimeToLiveResponse;
}  // namespace etcdserverpb
