#pragma once

#include "link.h"
#include "truss/client/txn.h"

namespace truss::client {

/// Encodes a transaction. Its route is Route::kOnce if any branch writes.
Result<Request> txn_request(const Txn& txn);
/// Decodes the response to `txn`, and checks that it has a result for each operation.
Result<TxnResult> txn_result(const Txn& txn, const Result<SharedBytes>& response);

}  // namespace truss::client
