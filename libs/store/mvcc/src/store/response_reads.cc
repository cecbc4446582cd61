#include "truss/mvcc/response_reads.h"

#include <variant>

/// Some reads of a write request serve only its response: ranges and previous values. read() runs
/// them immediately, skips them, or defers them. complete() later walks the response in execution
/// order, and fills in each deferred read by the number of its operation.
namespace truss::mvcc {
namespace {

// The budget of one request. It allows any single value of the default maximum size, so that an
// ordinary response never queues behind large ones.
constexpr std::int64_t kImmediateKeysScanned = 2'000;
constexpr std::int64_t kImmediateKeysReturned = 200;
constexpr std::int64_t kImmediateBytes = 2 << 20;

void store_found(RangeResult& result, RangeResult found) { result = std::move(found); }

void store_found(PutResult& result, RangeResult found) {
  if (!found.kvs.empty()) result.prev_kv = std::move(found.kvs.front());
}

void store_found(DeleteRangeResult& result, RangeResult found) {
  result.prev_kvs = std::move(found.kvs);
  result.keys_scanned += found.keys_scanned;
}

}  // namespace

bool ResponseReads::fits_budget(const Store& store, const RangeRequest& request) {
  Cost total = estimate_cost(store, request);
  total += spent_;
  const bool fits = total.keys_scanned <= kImmediateKeysScanned &&
                    total.keys_returned <= kImmediateKeysReturned &&
                    total.bytes_returned + total.bytes_examined <= kImmediateBytes;
  if (fits) spent_ = total;
  return fits;
}

Result<RangeResult> ResponseReads::read(const Store& store, WriteTxn& txn,
                                        const RangeRequest& request, std::size_t operation) {
  if (mode_ == Mode::kSkip) {
    txn.skip_range();
  } else if (mode_ == Mode::kImmediate || fits_budget(store, request)) {
    return txn.range(request);
  } else {
    deferred_.emplace_back(operation, txn.defer_range(request));
  }
  RangeResult empty;
  empty.revision = txn.revision();
  return empty;
}

template <class Response>
Result<> ResponseReads::complete_operation(Response& response) {
  const std::size_t operation = operation_++;
  if (completed_ == deferred_.size() || deferred_[completed_].first != operation) return {};
  const DeferredRange range = std::move(deferred_[completed_++].second);
  TRUSS_ASSIGN(RangeResult found, range.read());
  keys_scanned_ += found.keys_scanned;
  values_fetched_ += found.values_fetched;
  store_found(response, std::move(found));
  return {};
}

Result<> ResponseReads::complete_operations(TxnResult& result) {
  const auto complete_one = [this]<class Response>(Response& response) -> Result<> {
    if constexpr (std::is_same_v<Response, TxnResult>) {
      return complete_operations(response);
    } else {
      return complete_operation(response);
    }
  };
  for (ResponseOp& response : result.responses) TRUSS_TRY(std::visit(complete_one, response.op));
  return {};
}

Result<> ResponseReads::complete(PutResult& result) { return complete_operation(result); }
Result<> ResponseReads::complete(DeleteRangeResult& result) { return complete_operation(result); }

Result<> ResponseReads::complete(TxnResult& result) {
  TRUSS_TRY(complete_operations(result));
  result.keys_scanned += keys_scanned_;
  result.values_fetched += values_fetched_;
  return {};
}

}  // namespace truss::mvcc
