#pragma once

#include <string>

#include "truss/common/bytes.h"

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

namespace truss::proxy {

/// A namespace: the keys of a cluster under one prefix. It adds the prefix to the keys in requests
/// and removes it from the keys in responses.
///
/// Thread: any; immutable.
class KeySpace {
 public:
  explicit KeySpace(std::string prefix);

  /// Whether the prefix is empty, so that keys pass through unchanged.
  bool whole() const { return prefix_.empty(); }

  /// Returns `key` with the prefix. An empty key stays empty, so that the member rejects it.
  std::string inside(const std::string& key) const;
  /// Adds the prefix to the keys of a request, which enters the namespace.
  void enter(std::string& key, std::string& range_end) const;
  void enter(etcdserverpb::RangeRequest& request) const;
  void enter(etcdserverpb::PutRequest& request) const;
  void enter(etcdserverpb::DeleteRangeRequest& request) const;
  void enter(etcdserverpb::TxnRequest& request) const;

  /// Removes the prefix from the keys of a response, which leaves the namespace.
  void leave(etcdserverpb::RangeResponse& answer) const;
  void leave(etcdserverpb::RangeStreamResponse& answer) const;
  void leave(etcdserverpb::PutResponse& answer) const;
  void leave(etcdserverpb::DeleteRangeResponse& answer) const;
  void leave(etcdserverpb::TxnResponse& answer) const;
  void leave(etcdserverpb::WatchResponse& answer) const;
  /// Also removes the keys that are outside this namespace.
  void leave(etcdserverpb::LeaseTimeToLiveResponse& answer) const;

 private:
  void enter(etcdserverpb::RequestOp& op) const;
  void leave(mvccpb::KeyValue& kv) const;
  void strip(std::string& key) const;

  const std::string prefix_;
  const std::string end_;  ///< first key after the namespace; "\0" if there is none
};

}  // namespace truss::proxy
