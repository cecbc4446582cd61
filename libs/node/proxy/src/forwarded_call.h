#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "traffic.h"
#include "upstream.h"

namespace truss::proxy {

/// Transforms a forwarded message. An error ends the call. A null function changes nothing.
using Rewrite = std::function<Result<SharedBytes>(SharedBytes)>;

/// Forwards one call to the cluster and its responses to the client. Cancellation is forwarded too,
/// so a client that stops waiting for a lock also leaves the lock's queue in the cluster. A client
/// that does not read pauses the upstream stream. `path` must be a string literal.
std::shared_ptr<net::StreamHandler> forward_call(Upstream& upstream, std::string_view path,
                                                 const net::CallContext& call, Traffic::Port port,
                                                 Rewrite request = nullptr,
                                                 Rewrite answer = nullptr);

}  // namespace truss::proxy
