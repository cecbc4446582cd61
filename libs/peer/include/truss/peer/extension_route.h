#pragma once

#include "truss/cluster/extension.h"
#include "truss/net/server.h"

namespace truss::peer {

/// Makes `server` pass extension requests to `service`, and reject all other requests with HTTP
/// 503. This is the peer port of a member that cannot start yet.
void install_only_extension_route(net::Server& server, cluster::ExtensionService service);

}  // namespace truss::peer
