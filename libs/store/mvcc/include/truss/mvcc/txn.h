#pragma once

#include <cstdint>
#include <optional>

#include "truss/common/error.h"
#include "truss/mvcc/requests.h"
#include "truss/mvcc/response_reads.h"
#include "truss/mvcc/store.h"

/// What etcd's API layer checks before it proposes, and what its apply does with each request.
namespace truss::mvcc {

// --- Checks on a request alone. Thread: any. Errors: InvalidArgument with etcd's text.

/// `strict_sort`: refuse unknown sort enums (3.6 and later).
Result<> check_range(const RangeRequest& request, bool strict_sort);
Result<> check_put(const PutRequest& request);
Result<> check_delete_range(const DeleteRangeRequest& request);
/// Counts, every op of the whole tree, then duplicate keys of success and of failure; last a put
/// that keeps the value or lease of a key deleted before it, of which etcd's members die.
Result<> check_txn(const TxnRequest& request, std::uint64_t max_ops, bool strict_sort);

/// True if every op of both branches is a range (no nested txn): such a txn is not proposed.
bool is_read_only(const TxnRequest& request);
/// True if, besides, every range is serializable (vacuously so for an empty txn).
bool is_serializable(const TxnRequest& request);
/// The txn without the ranges of its top level; nullopt if it has none.
std::optional<TxnRequest> without_ranges(const TxnRequest& request);

// --- Quota. etcd's estimate of the bytes an op may add.
std::int64_t put_cost(const PutRequest& request);
/// 0 if neither branch has a put: only such a txn passes under a NOSPACE alarm. `nested`: puts of
/// nested txns count, too (3.5 and later).
std::int64_t txn_cost(const TxnRequest& request, bool nested);
inline constexpr std::int64_t kLeaseGrantCost = 64;

// --- Execution. Thread: apply (read_txn: any). `reads` serves one request, and decides when the
// reads for its response run. If it is null, they run immediately.

/// Errors: lease_not_found, key_not_found (ignore_value or ignore_lease of an absent key),
/// kCorruption.
Result<PutResult> apply_put(Store& store, const PutRequest& request,
                            ResponseReads* reads = nullptr);
Result<DeleteRangeResult> apply_delete_range(Store& store, const DeleteRangeRequest& request,
                                             ResponseReads* reads = nullptr);
/// Evaluates all compares of all nesting levels against the state before, checks the chosen path,
/// then executes it in one revision. Errors (nothing is changed): lease_not_found, key_not_found,
/// compacted, future_revision, kCorruption.
Result<TxnResult> apply_txn(Store& store, const TxnRequest& request,
                            ResponseReads* reads = nullptr);
/// A read-only txn at one revision. It starts again if it gets kAborted from its ReadTxn, which
/// means that a snapshot without that revision has replaced the database.
Result<TxnResult> read_txn(Store& store, const TxnRequest& request);
/// For an encoded txn nested deeper than a stack bears: one of two levels that changes the same in
/// the store as it is now, and names the same keys to who checks permissions. Its answers have
/// another shape. Views point into `encoded`. Errors: kCorruption.
Result<TxnRequest> flatten_txn(Store& store, ByteView encoded);

}  // namespace truss::mvcc
