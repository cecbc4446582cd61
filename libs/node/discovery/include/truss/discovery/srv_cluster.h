#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/discovery/srv_lookup.h"

namespace truss::discovery {

/// Returns the members of a new cluster in the format of `--initial-cluster` (`name=url,…`), from
/// the SRV records etcd-server-ssl (https) and etcd-server (http) of `domain`. A record that
/// resolves to the same address as one of `urls` is named `own_name`. The others are named 0, 1, …
/// \param suffix  appended to the service names (`--discovery-srv-name`); may be empty
/// \param urls    peer URLs that this member advertises
/// Errors: both lookups failed, or no record refers to this member.
/// *Source:* etcd's srv.GetCluster. The names must match, because the cluster ID depends on them.
Result<std::string> initial_cluster_by_srv(SrvLookup& lookup, const std::string& domain,
                                           const std::string& suffix, const std::string& own_name,
                                           const std::vector<std::string>& urls);

/// A client URL found in DNS, with the SRV record that it came from.
struct ClientEndpoint {
  std::string url;  ///< `https://host:port`
  SrvRecord record;
};

/// Returns the client URLs in the SRV records etcd-client-ssl and etcd-client of `domain`. Fails
/// only if both lookups fail.
Result<std::vector<ClientEndpoint>> client_endpoints_by_srv(SrvLookup& lookup,
                                                            const std::string& domain,
                                                            const std::string& suffix);

}  // namespace truss::discovery
