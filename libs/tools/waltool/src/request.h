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

}  // namespace truss::waltool
