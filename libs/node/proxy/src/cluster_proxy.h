#pragma once

#include "registry.h"
#include "traffic.h"

namespace truss::proxy {

/// The methods that go on to the cluster as they are: Cluster, Maintenance, Auth, Lock, Election,
/// and those of Lease but the renewals.
/// \param auth_changed  called after each call to Auth
void install_passages(net::Server& server, Traffic& traffic, Upstream& upstream,
                      const KeySpace& space, const std::function<void()>& auth_changed);

/// MemberList: clients that ask for the members get the proxies, so that they stay with them.
void install_member_list(net::Server& server, Traffic& traffic, Upstream& upstream,
                         const GrpcProxyOptions& options, const Registry& registry);

}  // namespace truss::proxy
