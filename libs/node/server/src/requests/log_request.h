#pragma once

#include <string>

#include "truss/server/log_request.h"

/// The functions on log entries that only the server needs.
namespace truss::server {

/// Encodes an operation for Proposer::propose() or encode_internal_request().
std::string encode_body(const CompactionRequest& op);
std::string encode_body(const LeaseGrantRequest& op);
std::string encode_body(const LeaseRevokeRequest& op);
std::string encode_body(const LeaseCheckpointRequest& op);
std::string encode_body(const AlarmRequest& op);
std::string encode_body(const ClusterVersionSet& op);
std::string encode_body(const MemberAttributesSet& op);
std::string encode_body(const DowngradeInfoSet& op);

/// Returns the cluster version that `request` sets, or an empty string if it sets none.
std::string version_set_by(const LogRequest& request);

/// The request inside a txn's op field. Errors: kCorruption.
Result<mvcc::TxnRequest> decode_txn_request(ByteView body);
Result<mvcc::PutRequest> decode_put_request(ByteView body);

}  // namespace truss::server
