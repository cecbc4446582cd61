#pragma once

#include "requests/log_request.h"
#include "truss/mvcc/store.h"
#include "truss/server/permissions.h"

/// Every member applies a write, but only the member that received it sends the response. These
/// functions spare the others the memory for a large one.
namespace truss::server {

bool may_return_many_values(const LogRequest& request);

/// Returns a request that makes the same changes and fails with the same errors as `request`, but
/// whose response holds no values.
LogRequest without_values(LogRequest request, mvcc::Store& store, const Permissions& permissions);

}  // namespace truss::server
