#pragma once

#include <string>
#include <string_view>

#include "calls/context.h"
#include "truss/net/drain_policy.h"

/// What clients are told while the member is in ServingState::kNotServing.
namespace truss::api {

/// Whether a member that is not serving turns away requests for this gRPC method or HTTP path. It
/// still serves maintenance calls, health checks, metrics and the status page.
bool is_drained_path(std::string_view path);

/// One line that says that the member is not serving, and why.
std::string not_serving_text(const server::ServingStatus& status);

net::DrainPolicy make_drain_policy(const Context& context);

}  // namespace truss::api
