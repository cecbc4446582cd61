#pragma once

#include "registry.h"
#include "traffic.h"

namespace truss::proxy {

/// Installs the methods that are forwarded to the cluster: Cluster, Maintenance, Auth,
/// Lock, Election, and all of Lease except LeaseKeepAlive. Only the keys in a response to
/// LeaseTimeToLive are rewritten. With a namespace, the methods that could reach other keys are
/// rejected. `auth_changed` is called after each call to the Auth service.
void install_forwarded_methods(net::Server& server, Traffic& traffic, Upstream& upstream,
                               const KeySpace& space, const std::function<void()>& auth_changed);

/// Installs MemberList. If the proxy advertises a client URL, the response lists the proxies
/// instead of the members, so that clients keep using the proxies.
void install_member_list(net::Server& server, Traffic& traffic, Upstream& upstream,
                         const GrpcProxyOptions& options, const Registry& registry);

}  // namespace truss::proxy
