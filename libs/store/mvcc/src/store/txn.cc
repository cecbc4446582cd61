#include "truss/mvcc/txn.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>

#include "store/deleted_keys.h"

/// Executes puts, deletes and transactions with the same results as etcd. A transaction has three
/// steps, so that a rejected one changes nothing:
/// 1. choose_path() evaluates the compares, including those of nested transactions.
/// 2. check_path() finds the errors that the chosen operations would cause.
/// 3. execute_branch() runs those operations.
namespace truss::mvcc {
namespace {

/// The work of a request so far.
struct TxnWork {
  template <class Outcome>
  void add(const Outcome& outcome) {
    keys_scanned += outcome.keys_scanned;
    values_fetched += outcome.values_fetched;
  }
  void report(TxnResult& result) const {
    result.keys_scanned = keys_scanned;
    result.values_fetched = values_fetched;
  }
  std::int64_t keys_scanned = 0;
  std::int64_t values_fetched = 0;
};

/// For each transaction that runs, in execution order, whether it takes its `success` branch.
using Path = absl::InlinedVector<bool, 16>;

const std::vector<RequestOp>& branch_of(const TxnRequest& request, bool succeeded) {
  return succeeded ? request.success : request.failure;
}

template <class Txn>
Result<> choose_path(const TxnRequest& request, Txn& txn, Path& path, TxnWork& work) {
  bool succeeded = true;
  for (const Compare& compare : request.compare) {
    TRUSS_ASSIGN(const CompareOutcome outcome, txn.compare(compare));
    work.add(outcome);
    succeeded = outcome.holds;
    if (!succeeded) break;
  }
  path.push_back(succeeded);
  for (const RequestOp& op : branch_of(request, succeeded))
    if (const auto* nested = std::get_if<TxnRequest>(&op.op))
      TRUSS_TRY(choose_path(*nested, txn, path, work));
  return {};
}

/// Calls visit(op) for each operation that runs, except for the nested transactions themselves.
template <class Visit>
Result<> walk_path(const TxnRequest& request, const Path& path, std::size_t& at, Visit&& visit) {
  for (const RequestOp& op : branch_of(request, path[at++])) {
    if (const auto* nested = std::get_if<TxnRequest>(&op.op))
      TRUSS_TRY(walk_path(*nested, path, at, visit));
    else
      TRUSS_TRY(visit(op));
  }
  return {};
}

Result<> check_lease_exists(const Store& store, LeaseId lease) {
  const LeaseLinks* links = store.lease_links();
  if (lease == kNoLease || !links || links->contains(lease)) return {};
  return Unexpected(errors::lease_not_found());
}

/// If both the lease and the key are missing, etcd 3.7 reports the lease, and earlier releases the
/// key.
Result<> check_put_now(const Store& store, const WriteTxn& txn, const PutRequest& put) {
  Result<> lease = check_lease_exists(store, put.lease);
  if (!lease && store.level() >= cluster::CompatLevel::k37) return lease;
  if ((put.ignore_value || put.ignore_lease) && !txn.contains(put.key))
    return Unexpected(errors::key_not_found());
  return lease;
}

Result<> check_revision(const RangeRequest& range, std::int64_t now, std::int64_t compacted) {
  if (range.revision == 0) return {};
  if (range.revision > now) return Unexpected(errors::future_revision());
  if (range.revision < compacted) return Unexpected(errors::compacted());
  return {};
}

/// Checks everything that could make the transaction fail halfway. If there are several errors,
/// etcd 3.6 and later report the first. Earlier releases prefer a put's error to a range's.
Result<> check_path(const Store& store, const WriteTxn& txn, const TxnRequest& request,
                    const Path& path) {
  const bool puts_first = store.level() < cluster::CompatLevel::k36;
  Result<> range_status;
  DeletedKeys deleted;
  const auto check = [&](const RequestOp& op) -> Result<> {
    if (const auto* put = std::get_if<PutRequest>(&op.op))
      TRUSS_TRY(check_put_now(store, txn, *put));
    if (const auto* range = std::get_if<RangeRequest>(&op.op); range && range_status) {
      range_status = check_revision(*range, txn.begin_revision(), txn.compact_revision());
      if (!puts_first) return range_status;
    }
    return deleted.follow(op);
  };
  std::size_t at = 0;
  TRUSS_TRY(walk_path(request, path, at, check));
  return range_status;
}

/// Executes the operations of one request in one write transaction.
class RequestExecution {
 public:
  RequestExecution(Store& store, ResponseReads* reads)
      : store_(store), txn_(store.write()), reads_(reads) {}

  Result<PutResult> put(const PutRequest& request);
  Result<DeleteRangeResult> delete_range(const DeleteRangeRequest& request);
  Result<TxnResult> transaction(const TxnRequest& request);

 private:
  /// `for_response` says that only the response needs the result, so `reads_` may defer the read.
  Result<RangeResult> read(const RangeRequest& request, bool for_response = true);
  Result<ResponseOp> execute(const RequestOp& op);
  Result<TxnResult> execute_branch(const TxnRequest& request);

  Store& store_;
  WriteTxn txn_;
  ResponseReads* const reads_;
  Path path_;
  std::size_t branches_ = 0;    ///< elements of `path_` that have been used
  std::size_t operations_ = 0;  ///< ranges, puts and deletions that have been executed
  TxnWork work_;
};

Result<RangeResult> RequestExecution::read(const RangeRequest& request, bool for_response) {
  Result<RangeResult> found = for_response && reads_ != nullptr
                                  ? reads_->read(store_, txn_, request, operations_)
                                  : txn_.range(request);
  if (found) work_.add(*found);
  return found;
}

Result<PutResult> RequestExecution::put(const PutRequest& request) {
  PutResult result;
  PutRequest put = request;
  const bool reuses_previous = put.ignore_value || put.ignore_lease;
  std::optional<KeyValue> previous;
  if (put.prev_kv || reuses_previous) {
    TRUSS_ASSIGN(
        RangeResult found,
        read({.key = put.key, .keys_only = !put.prev_kv && !put.ignore_value}, !reuses_previous));
    if (!found.kvs.empty()) previous = std::move(found.kvs.front());
    if (!previous && reuses_previous) return Unexpected(errors::key_not_found());
  }
  if (put.ignore_value) put.value = previous->kv.value;
  if (put.ignore_lease) put.lease = LeaseId{previous->kv.lease};
  txn_.put(put.key, put.value, put.lease);
  result.revision = txn_.revision();
  if (put.prev_kv) result.prev_kv = std::move(previous);
  return result;
}

Result<DeleteRangeResult> RequestExecution::delete_range(const DeleteRangeRequest& request) {
  DeleteRangeResult result;
  if (request.prev_kv) {
    TRUSS_ASSIGN(RangeResult found, read({.key = request.key, .range_end = request.range_end}));
    result.prev_kvs = std::move(found.kvs);
    result.keys_scanned = found.keys_scanned;
  }
  result.deleted = txn_.delete_range(request.key, request.range_end);
  result.revision = txn_.revision();
  // A deletion skips the keys that are already deleted, without examining them.
  result.keys_scanned += result.deleted;
  work_.keys_scanned += result.deleted;
  return result;
}

Result<ResponseOp> RequestExecution::execute(const RequestOp& op) {
  ResponseOp out;
  if (const auto* nested = std::get_if<TxnRequest>(&op.op)) {
    TRUSS_ASSIGN(out.op, execute_branch(*nested));
    return out;
  }
  if (const auto* range = std::get_if<RangeRequest>(&op.op)) {
    TRUSS_ASSIGN(out.op, read(*range));
  } else if (const auto* write = std::get_if<PutRequest>(&op.op)) {
    TRUSS_ASSIGN(out.op, put(*write));
  } else if (const auto* del = std::get_if<DeleteRangeRequest>(&op.op)) {
    TRUSS_ASSIGN(out.op, delete_range(*del));
  } else {
    return Unexpected(errors::key_not_found());
  }
  ++operations_;
  return out;
}

Result<TxnResult> RequestExecution::execute_branch(const TxnRequest& request) {
  TxnResult result;
  result.succeeded = path_[branches_++];
  const auto& branch = branch_of(request, result.succeeded);
  result.responses.reserve(branch.size());
  for (const RequestOp& op : branch) {
    TRUSS_ASSIGN(ResponseOp response, execute(op));
    result.responses.push_back(std::move(response));
  }
  return result;
}

Result<TxnResult> RequestExecution::transaction(const TxnRequest& request) {
  TRUSS_TRY(choose_path(request, txn_, path_, work_));
  TRUSS_TRY(check_path(store_, txn_, request, path_));
  TRUSS_ASSIGN(TxnResult result, execute_branch(request));
  result.revision = txn_.revision();
  work_.report(result);
  return result;
}

Result<TxnResult> read_at_one_revision(ReadTxn txn, const TxnRequest& request) {
  Path path;
  TxnWork work;
  TRUSS_TRY(choose_path(request, txn, path, work));
  TxnResult result;
  result.revision = txn.revision();
  result.succeeded = path.front();
  for (const RequestOp& op : branch_of(request, result.succeeded)) {
    const auto* range = std::get_if<RangeRequest>(&op.op);
    if (!range)
      return fail(Code::kInvalidArgument,
                  "read_txn: the transaction contains an operation other than a range request");
    TRUSS_TRY(check_revision(*range, txn.revision(), txn.compact_revision()));
    TRUSS_ASSIGN(RangeResult found, txn.range(*range));
    work.add(found);
    result.responses.emplace_back().op = std::move(found);
  }
  work.report(result);
  return result;
}

}  // namespace

Result<PutResult> apply_put(Store& store, const PutRequest& request, ResponseReads* reads) {
  TRUSS_TRY(check_lease_exists(store, request.lease));
  return RequestExecution(store, reads).put(request);
}

Result<DeleteRangeResult> apply_delete_range(Store& store, const DeleteRangeRequest& request,
                                             ResponseReads* reads) {
  return RequestExecution(store, reads).delete_range(request);
}

Result<TxnResult> apply_txn(Store& store, const TxnRequest& request, ResponseReads* reads) {
  return RequestExecution(store, reads).transaction(request);
}

Result<TxnResult> read_txn(Store& store, const TxnRequest& request) {
  // kAborted means that a snapshot replaced the database during the read.
  for (;;) {
    Result<TxnResult> result = read_at_one_revision(store.read(), request);
    if (result || result.error().code != Code::kAborted) return result;
  }
}

}  // namespace truss::mvcc
