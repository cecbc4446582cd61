#include "key_space.h"

#include <utility>

#include "truss/common/prefix_end.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

}  // namespace

/// A KeySpace is the keys under `prefix`. enter() adds the prefix to the keys of a request, and
/// leave() removes it from the keys of a response. whole() means that the prefix is empty.
KeySpace::KeySpace(std::string prefix) : prefix_(std::move(prefix)), end_(prefix_end(prefix_)) {}

std::string KeySpace::inside(const std::string& key) const {
  return key.empty() ? key : prefix_ + key;
}

void KeySpace::enter(std::string& key, std::string& range_end) const {
  if (whole() || key.empty()) return;
  key.insert(0, prefix_);
  if (range_end == kOpenRangeEnd) {
    range_end = end_;
  } else if (!range_end.empty()) {
    range_end.insert(0, prefix_);
  }
}

void KeySpace::enter(pb::RangeRequest& request) const {
  enter(*request.mutable_key(), *request.mutable_range_end());
}
void KeySpace::enter(pb::PutRequest& request) const { request.set_key(inside(request.key())); }
void KeySpace::enter(pb::DeleteRangeRequest& request) const {
  enter(*request.mutable_key(), *request.mutable_range_end());
}

void KeySpace::enter(pb::TxnRequest& request) const {
  for (pb::Compare& compare : *request.mutable_compare()) {
    enter(*compare.mutable_key(), *compare.mutable_range_end());
  }
  for (pb::RequestOp& op : *request.mutable_success()) enter(op);
  for (pb::RequestOp& op : *request.mutable_failure()) enter(op);
}

void KeySpace::enter(pb::RequestOp& op) const {
  if (op.has_request_range()) enter(*op.mutable_request_range());
  if (op.has_request_put()) enter(*op.mutable_request_put());
  if (op.has_request_delete_range()) enter(*op.mutable_request_delete_range());
  if (op.has_request_txn()) enter(*op.mutable_request_txn());
}

void KeySpace::strip(std::string& key) const {
  if (key.starts_with(prefix_)) key.erase(0, prefix_.size());
}
void KeySpace::leave(mvccpb::KeyValue& kv) const { strip(*kv.mutable_key()); }

void KeySpace::leave(pb::RangeResponse& answer) const {
  for (mvccpb::KeyValue& kv : *answer.mutable_kvs()) leave(kv);
}
void KeySpace::leave(pb::RangeStreamResponse& answer) const {
  if (answer.has_range_response()) leave(*answer.mutable_range_response());
}
void KeySpace::leave(pb::PutResponse& answer) const {
  if (answer.has_prev_kv()) leave(*answer.mutable_prev_kv());
}
void KeySpace::leave(pb::DeleteRangeResponse& answer) const {
  for (mvccpb::KeyValue& kv : *answer.mutable_prev_kvs()) leave(kv);
}

void KeySpace::leave(pb::TxnResponse& answer) const {
  for (pb::ResponseOp& op : *answer.mutable_responses()) {
    if (op.has_response_range()) leave(*op.mutable_response_range());
    if (op.has_response_put()) leave(*op.mutable_response_put());
    if (op.has_response_delete_range()) leave(*op.mutable_response_delete_range());
    if (op.has_response_txn()) leave(*op.mutable_response_txn());
  }
}

void KeySpace::leave(pb::WatchResponse& answer) const {
  for (mvccpb::Event& event : *answer.mutable_events()) {
    if (event.has_kv()) leave(*event.mutable_kv());
    if (event.has_prev_kv()) leave(*event.mutable_prev_kv());
  }
}

void KeySpace::leave(pb::LeaseTimeToLiveResponse& answer) const {
  auto& keys = *answer.mutable_keys();
  int kept = 0;
  for (int i = 0; i < keys.size(); ++i) {
    if (!keys[i].starts_with(prefix_)) continue;
    strip(keys[i]);
    keys.SwapElements(kept++, i);
  }
  keys.DeleteSubrange(kept, keys.size() - kept);
}

}  // namespace truss::proxy
