#include <algorithm>
#include <vector>

#include "truss/mvcc/request_codec.h"
#include "truss/mvcc/txn.h"

/// Flattens nested transactions of any depth without recursion. All compares see the store as it
/// was before the transaction, so the operations that will run are known in advance.
namespace truss::mvcc {
namespace {

/// An operation that has not been processed yet.
struct PendingOp {
  RequestOp op;
  ByteView nested;    ///< the encoded operation, if it is a transaction
  bool runs = false;  ///< the operation is on the branches that the compares select
};

Result<TxnLevel> decode_level(ByteView encoded) {
  if (auto level = decode<TxnLevel>(encoded)) return *std::move(level);
  return fail(Code::kCorruption, "malformed TxnRequest");
}

/// Pushes a branch's operations in reverse order, so that the first one is on top of the stack.
void push_branch(std::vector<PendingOp>& stack, const std::vector<RequestOp>& ops,
                 const std::vector<ByteView>& nested, bool runs) {
  auto next = nested.rbegin();
  for (auto op = ops.rbegin(); op != ops.rend(); ++op) {
    const bool is_txn = std::holds_alternative<TxnRequest>(op->op) && next != nested.rend();
    stack.push_back({*op, is_txn ? *next++ : ByteView(), runs});
  }
}

/// Returns a transaction without compares. Its `success` list has the operations that will run. Its
/// `failure` list has all other operations, and one range request for each compare. That list never
/// runs, but lets the permission check see every key.
Result<TxnRequest> flatten_nested(Store& store, ByteView encoded) {
  TxnRequest flat;
  std::vector<PendingOp> stack;
  stack.push_back({{TxnRequest{}}, encoded, true});
  while (!stack.empty()) {
    PendingOp next = std::move(stack.back());
    stack.pop_back();
    if (!std::holds_alternative<TxnRequest>(next.op.op)) {
      (next.runs ? flat.success : flat.failure).push_back(std::move(next.op));
      continue;
    }
    TRUSS_ASSIGN(const TxnLevel level, decode_level(next.nested));
    for (const Compare& compare : level.txn.compare) {
      flat.failure.emplace_back().op =
          RangeRequest{.key = compare.key, .range_end = compare.range_end};
    }
    TRUSS_ASSIGN(const TxnResult compared, read_txn(store, {level.txn.compare, {}, {}}));
    push_branch(stack, level.txn.failure, level.in_failure, next.runs && !compared.succeeded);
    push_branch(stack, level.txn.success, level.in_success, next.runs && compared.succeeded);
  }
  return flat;
}

Result<> flatten_branch(Store& store, std::vector<RequestOp>& ops,
                        const std::vector<ByteView>& nested) {
  auto next = nested.begin();
  for (RequestOp& op : ops) {
    if (!std::holds_alternative<TxnRequest>(op.op) || next == nested.end()) continue;
    TRUSS_ASSIGN(op.op, flatten_nested(store, *next++));
  }
  return {};
}

}  // namespace

Result<TxnRequest> flatten_txn(Store& store, ByteView encoded) {
  TRUSS_ASSIGN(TxnLevel top, decode_level(encoded));
  TRUSS_TRY(flatten_branch(store, top.txn.success, top.in_success));
  TRUSS_TRY(flatten_branch(store, top.txn.failure, top.in_failure));
  return std::move(top.txn);
}

}  // namespace truss::mvcc
