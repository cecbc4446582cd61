#pragma once

#include "audit/audit_line.h"
#include "calls/finished_call.h"
#include "truss/server/request_origin.h"

/// The fields of an audit line that come from a request and its response. These functions read only
/// keys, IDs and the fields of the RPC's profile, so that no value, password or token is logged.
namespace truss::api {

/// Adds the operation, the client, and the arguments other than keys.
void add_request_fields(AuditLine& line, const FinishedCall& call);

/// Adds the list `keys` if the request names keys. For a transaction, the list has the operations
/// that ran or, without a response, those of both branches.
void add_request_keys(AuditLine& line, const FinishedCall& call);

/// Adds the revision and, for a revoked lease, the list `keys`.
void add_change_fields(AuditLine& line, const server::Change& change);

/// Adds a lease ID as etcdctl prints it, unless it is 0.
void add_lease_field(AuditLine& line, std::int64_t lease);

}  // namespace truss::api
