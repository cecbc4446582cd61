#pragma once

#include "truss/cluster/repair.h"
#include "truss/net/server.h"

namespace truss::peer {

/// Makes `server` pass repair requests to `service`, and reject all other requests with HTTP 503.
/// This is the peer port of a member that cannot start yet.
void install_only_repair_route(net::Server& server, cluster::RepairService service);

}  // namespace truss::peer
