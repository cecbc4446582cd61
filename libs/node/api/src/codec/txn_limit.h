#pragma once

#include <cstddef>
#include <cstdint>

#include "truss/common/bytes.h"

namespace truss::api {

/// Applies --max-txn-ops to an encoded TxnRequest. A decoded operation takes about 70 times the
/// memory of the shortest encoding, so a large request must not be decoded to be counted.
///
/// If a large request has too many operations, returns the shortest request that also has too many.
/// That one then fails at the same step and with the same error as in etcd. Otherwise returns
/// `request`, even if it is malformed. Unlike etcd, this function also counts a nested transaction
/// that a later member of the same oneof replaces, which no encoder writes. Source:
/// checkTxnRequest.
SharedBytes limit_txn(SharedBytes request, std::uint64_t max_ops);

/// Returns the number of compares and operations of a canonical TxnRequest, including nested ones.
/// It stops counting when it has reached `most`.
std::size_t count_operations(ByteView txn, std::size_t most = SIZE_MAX);

}  // namespace truss::api
