#include "apply/unread_response.h"

#include <utility>
#include <variant>

#include "truss/mvcc/txn.h"

namespace truss::server {
namespace {

/// A response with at most this many values is cheaper to build than to avoid.
constexpr std::size_t kFewValues = 2;

std::size_t values_in(ByteView range_end) { return range_end.empty() ? 1 : kFewValues + 1; }

/// Returns the number of values that a response may hold. A range of keys counts as many.
std::size_t values_returned(const mvcc::TxnRequest& txn) {
  std::size_t values = 0;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const mvcc::RequestOp& op : *branch) {
      if (const auto* range = std::get_if<mvcc::RangeRequest>(&op.op)) {
        values += values_in(range->range_end);
      } else if (const auto* put = std::get_if<mvcc::PutRequest>(&op.op)) {
        values += put->prev_kv ? 1 : 0;
      } else if (const auto* erase = std::get_if<mvcc::DeleteRangeRequest>(&op.op)) {
        values += erase->prev_kv ? values_in(erase->range_end) : 0;
      } else if (const auto* nested = std::get_if<mvcc::TxnRequest>(&op.op)) {
        values += values_returned(*nested);
      }
    }
  }
  return values;
}

/// A range that only counts keeps its checks of permissions and revisions. `prev_kv` needs a
/// permission of its own, so it is dropped only from a transaction that is `permitted`.
void omit_values(mvcc::TxnRequest& txn, bool permitted) {
  for (auto* branch : {&txn.success, &txn.failure}) {
    for (mvcc::RequestOp& op : *branch) {
      if (auto* range = std::get_if<mvcc::RangeRequest>(&op.op)) {
        range->count_only = true;
      } else if (auto* put = std::get_if<mvcc::PutRequest>(&op.op)) {
        put->prev_kv = put->prev_kv && !permitted;
      } else if (auto* erase = std::get_if<mvcc::DeleteRangeRequest>(&op.op)) {
        erase->prev_kv = erase->prev_kv && !permitted;
      } else if (auto* nested = std::get_if<mvcc::TxnRequest>(&op.op)) {
        omit_values(*nested, permitted);
      }
    }
  }
}

}  // namespace

bool may_return_many_values(const LogRequest& request) {
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&request.op)) {
    return values_returned(*txn) > kFewValues;
  }
  const auto* erase = std::get_if<mvcc::DeleteRangeRequest>(&request.op);
  return erase != nullptr ? erase->prev_kv : std::holds_alternative<DeepTxn>(request.op);
}

LogRequest without_values(LogRequest request, mvcc::Store& store, const Permissions& permissions) {
  if (const auto* deep = std::get_if<DeepTxn>(&request.op)) {
    if (auto flat = mvcc::flatten_txn(store, deep->encoded)) request.op = *std::move(flat);
  }
  if (auto* txn = std::get_if<mvcc::TxnRequest>(&request.op)) {
    omit_values(*txn, permissions.check(request.by, *txn).has_value());
  } else if (auto* erase = std::get_if<mvcc::DeleteRangeRequest>(&request.op)) {
    if (permissions.check(request.by, *erase)) erase->prev_kv = false;
  }
  return request;
}

}  // namespace truss::server
