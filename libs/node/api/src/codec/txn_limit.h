#pragma once

#include <cstdint>

#include "truss/common/bytes.h"

namespace truss::api {

/// Applies --max-txn-ops to an encoded TxnRequest. A decoded operation takes about 70 times the
/// memory of the shortest encoding, so a large request must not be decoded to be counted.
///
/// If a large request has too many operations, returns the shortest request that has, which then
/// fails at the same step and with the same error as in etcd. Otherwise returns `request`, even if
/// it is malformed. Source: checkTxnRequest.
SharedBytes limit_txn(SharedBytes request, std::uint64_t max_ops);

}  // namespace truss::api
