#pragma once

#include "calls/context.h"
#include "calls/method.h"
#include "truss/net/http.h"

namespace truss::api {

/// Larger responses of the gateway are sent with send_large_json().
inline constexpr std::size_t kWholeJsonBytes = 128 << 10;

/// Sends `response` as a chunked JSON body with status 200. The conversion runs on `executor`, and
/// pauses while the client is not reading. Thread: any.
void send_large_json(const Context& context, Executor& executor, const Method& method,
                     SharedBytes response, net::Metadata headers, net::HttpReply reply);

}  // namespace truss::api
