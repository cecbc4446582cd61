#pragma once

/// Messages named in headers; their .pb.h is for .cc files.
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
