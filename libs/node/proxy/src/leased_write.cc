#include "leased_write.h"

#include <algorithm>
#include <string_view>

/// While one of etcd's leasing proxies caches a key, it holds a "leasing key": the same key under
/// the prefix `leases_`. It releases that key when its value becomes REVOKE. A write may run only
/// if no leasing key exists in `held_by_`, the ranges that correspond to the written keys.
namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

const std::string kRevoke = "REVOKE";
constexpr int kMaxRevocationsPerTxn = 64;
constexpr Duration kMaxBackoff = std::chrono::milliseconds(200);

using Ranges = std::vector<std::pair<std::string, std::string>>;

/// Appends the key ranges that `op` may change, including those in nested transactions.
void add_written(const pb::RequestOp& op, Ranges& out) {
  if (op.has_request_put()) out.emplace_back(op.request_put().key(), "");
  if (op.has_request_delete_range()) {
    out.emplace_back(op.request_delete_range().key(), op.request_delete_range().range_end());
  }
  for (const pb::RequestOp& one : op.request_txn().success()) add_written(one, out);
  for (const pb::RequestOp& one : op.request_txn().failure()) add_written(one, out);
}

/// Builds a transaction that asks the holder of the leasing key `lease` to release it.
pb::TxnRequest revocation(const mvccpb::KeyValue& lease) {
  pb::TxnRequest txn;
  pb::Compare& same = *txn.add_compare();
  same.set_key(lease.key());
  same.set_target(pb::Compare::CREATE);
  same.set_create_revision(lease.create_revision());
  pb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(lease.key());
  put.set_value(kRevoke);
  put.set_ignore_lease(true);
  return txn;
}

}  // namespace

bool LeasedWrite::changes(const pb::RequestOp& op) {
  Ranges written;
  add_written(op, written);
  return !written.empty();
}

void LeasedWrite::start(pb::RequestOp op, Done done) {
  add_written(op, held_by_);
  std::sort(held_by_.begin(), held_by_.end());
  held_by_.erase(std::unique(held_by_.begin(), held_by_.end()), held_by_.end());
  for (auto& [key, end] : held_by_) leases_.enter(key, end);
  op_ = std::move(op);
  done_ = std::move(done);
  attempt();
}

/// Sends a transaction that runs the write if no leasing key exists (its create revision is below
/// 1), and otherwise returns the leasing keys that are held.
void LeasedWrite::attempt() {
  pb::TxnRequest txn;
  for (const auto& [key, end] : held_by_) {
    pb::Compare& none = *txn.add_compare();
    none.set_key(key);
    none.set_range_end(end);
    none.set_target(pb::Compare::CREATE);
    none.set_result(pb::Compare::LESS);
    none.set_create_revision(1);
    pb::RangeRequest& holders = *txn.add_failure()->mutable_request_range();
    holders.set_key(key);
    holders.set_range_end(end);
    holders.set_limit(kMaxRevocationsPerTxn);
  }
  *txn.add_success() = op_;
  send_(std::move(txn), [self = shared_from_this()](Result<pb::TxnResponse> answer) {
    self->answered(std::move(answer));
  });
}

void LeasedWrite::answered(Result<pb::TxnResponse> answer) {
  if (!answer) return done_(Unexpected(std::move(answer).error()));
  if (!answer->succeeded()) return revoke_holders(*answer);
  if (answer->responses_size() != 1)
    return done_(fail(Code::kInternal,
                      "the member's Txn response does not contain the result of the write"));
  // The client receives the nested response, so that one needs the header of the transaction.
  pb::ResponseOp inner = std::move(*answer->mutable_responses(0));
  if (inner.has_response_put()) *inner.mutable_response_put()->mutable_header() = answer->header();
  if (inner.has_response_delete_range()) {
    *inner.mutable_response_delete_range()->mutable_header() = answer->header();
  }
  if (inner.has_response_txn()) *inner.mutable_response_txn()->mutable_header() = answer->header();
  done_(std::move(inner));
}

/// Asks the holders to release their keys, then retries the write. This repeats until no key is
/// held or the cluster returns an error.
void LeasedWrite::revoke_holders(const pb::TxnResponse& held) {
  pb::TxnRequest txn;
  for (const pb::ResponseOp& range : held.responses()) {
    for (const mvccpb::KeyValue& lease : range.response_range().kvs()) {
      if (lease.value() == kRevoke || txn.success_size() == kMaxRevocationsPerTxn) continue;
      *txn.add_success()->mutable_request_txn() = revocation(lease);
    }
  }
  const auto again = [self = shared_from_this()] { self->attempt(); };
  const Duration pause = std::exchange(pause_, std::min(pause_ * 2, kMaxBackoff));
  if (txn.success_size() == 0) return later_(pause, again);
  send_(std::move(txn), [self = shared_from_this(), pause, again](Result<pb::TxnResponse> revoked) {
    if (!revoked) return self->done_(Unexpected(std::move(revoked).error()));
    self->later_(pause, again);
  });
}

}  // namespace truss::proxy
