#pragma once

#include <string>

#include "truss/common/bytes.h"
#include "wire_fwd.h"

namespace truss::proxy {

/// The part of a cluster's keys below a prefix, as a space of its own: requests get the prefix,
/// answers lose it.
///
/// Thread: any; immutable.
class KeySpace {
 public:
  explicit KeySpace(std::string prefix);

  /// Every key as it is.
  bool whole() const { return prefix_.empty(); }

  /// An empty key stays empty, so that the member refuses it.
  std::string inside(const std::string& key) const;
  void enter(std::string& key, std::string& range_end) const;
  void enter(etcdserverpb::RangeRequest& request) const;
  void enter(etcdserverpb::PutRequest& request) const;
  void enter(etcdserverpb::DeleteRangeRequest& request) const;
  void enter(etcdserverpb::TxnRequest& request) const;

  void leave(etcdserverpb::RangeResponse& answer) const;
  void leave(etcdserverpb::RangeStreamResponse& answer) const;
  void leave(etcdserverpb::PutResponse& answer) const;
  void leave(etcdserverpb::DeleteRangeResponse& answer) const;
  void leave(etcdserverpb::TxnResponse& answer) const;
  void leave(etcdserverpb::WatchResponse& answer) const;
  /// Keys of other spaces are left out.
  void leave(etcdserverpb::LeaseTimeToLiveResponse& answer) const;

 private:
  void enter(etcdserverpb::RequestOp& op) const;
  void leave(mvccpb::KeyValue& kv) const;
  void strip(std::string& key) const;

  const std::string prefix_;
  const std::string end_;  ///< first key behind the space; "\0": there is none
};

}  // namespace truss::proxy
