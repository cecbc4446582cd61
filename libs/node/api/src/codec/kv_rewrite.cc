// Two unrelated rewrites of KV requests:
// - The open_* functions imitate etcd 3.4, which treats a present but empty `range_end` as
//   unbounded in reads. `sent` is the request as the client encoded it.
// - A range that specifies a revision is proposed inside a nested transaction, because etcd members
//   up to 3.6 skip the top-level ranges of another member's transaction.

#include "codec/kv_rewrite.h"

#include <algorithm>
#include <string>

#include "codec/proto_bytes.h"
#include "truss/mvcc/request_codec.h"
#include "truss/mvcc/txn.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

/// Makes the range unbounded if `range_end` was sent but empty. An absent field has a null view.
template <class Message>
void open_if_empty(Message& message, ByteView sent_end) {
  if (sent_end.empty() && sent_end.data() != nullptr) message.set_range_end(std::string(1, '\0'));
}

template <class Ops>
void open_branch(Ops& ops, const std::vector<mvcc::RequestOp>& sent) {
  for (int i = 0; i < ops.size() && i < std::ssize(sent); ++i) {
    open_if_empty(*ops[i].mutable_request_range(),
                  std::get<mvcc::RangeRequest>(sent[i].op).range_end);
  }
}

void open_txn(etcdserverpb::TxnRequest& txn, const mvcc::TxnRequest& sent) {
  if (!mvcc::is_read_only(sent)) return;
  for (int i = 0; i < txn.compare_size() && i < std::ssize(sent.compare); ++i) {
    open_if_empty(*txn.mutable_compare(i), sent.compare[i].range_end);
  }
  open_branch(*txn.mutable_success(), sent.success);
  open_branch(*txn.mutable_failure(), sent.failure);
}

bool is_range_with_revision(const mvcc::RequestOp& op) {
  const auto* range = std::get_if<mvcc::RangeRequest>(&op.op);
  return range != nullptr && range->revision != 0;
}

}  // namespace

void open_empty_range_ends(google::protobuf::Message& request, ByteView sent) {
  if (auto* range = dynamic_cast<etcdserverpb::RangeRequest*>(&request)) {
    if (const auto seen = mvcc::decode<mvcc::RangeRequest>(sent))
      open_if_empty(*range, seen->range_end);
  } else if (auto* txn = dynamic_cast<etcdserverpb::TxnRequest*>(&request)) {
    if (const auto seen = mvcc::decode<mvcc::TxnRequest>(sent)) open_txn(*txn, *seen);
  }
}

bool has_range_with_revision(const mvcc::TxnRequest& txn) {
  return std::any_of(txn.success.begin(), txn.success.end(), is_range_with_revision) ||
         std::any_of(txn.failure.begin(), txn.failure.end(), is_range_with_revision);
}

SharedBytes nest_ranges_with_revision(ByteView txn) {
  auto message = parse<etcdserverpb::TxnRequest>(txn);
  for (auto* branch : {message.mutable_success(), message.mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *branch) {
      if (op.request_range().revision() == 0) continue;
      const etcdserverpb::RequestOp range = op;
      *op.mutable_request_txn()->add_success() = range;
    }
  }
  return serialize(message);
}

void unnest_ranges_with_revision(const mvcc::TxnRequest& asked, mvcc::TxnResult& result) {
  const auto& branch = result.succeeded ? asked.success : asked.failure;
  for (std::size_t i = 0; i < branch.size(); ++i) {
    if (!is_range_with_revision(branch[i])) continue;
    auto nested = std::get<mvcc::TxnResult>(std::move(result.responses[i].op));
    result.responses[i] = std::move(nested.responses.front());
  }
}

}  // namespace truss::api
