#pragma once

#include "truss/apply/log_request.h"

namespace truss::waltool {

using LoggedRequest = decltype(apply::LogRequest::op);

/// Decodes an entry's payload as a member does. Returns monostate for invalid data. Views in the
/// result point into `data`.
inline LoggedRequest decode_request(ByteView data) {
  auto request = apply::decode_log_request(data);
  return request ? std::move(request->op) : LoggedRequest();
}

/// Whether the request is a put, a deletion or a transaction.
inline bool may_write_keys(const LoggedRequest& request) {
  return std::holds_alternative<mvcc::PutRequest>(request) ||
         std::holds_alternative<mvcc::DeleteRangeRequest>(request) ||
         std::holds_alternative<mvcc::TxnRequest>(request);
}

}  // namespace truss::waltool
