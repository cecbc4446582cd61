#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/discovery/srv_lookup.h"

namespace truss::discovery {

/// The members of a new cluster, as `--initial-cluster` has them, `name=url,…`, by the SRV records
/// etcd-server-ssl (https) and etcd-server (http) of a domain. Whoever is found where one of `urls`
/// leads has the name `own_name`; the others are called 0, 1, ….
/// \param suffix  of the services' names (`--discovery-srv-name`); empty: none
/// \param urls    peer URLs that this member advertises
/// Errors: what both look-ups said; this member isn't among them. *Source:* etcd srv.GetCluster,
/// whose names are part of the cluster's id.
Result<std::string> initial_cluster_by_srv(SrvLookup& lookup, const std::string& domain,
                                           const std::string& suffix, const std::string& own_name,
                                           const std::vector<std::string>& urls);

/// A client URL that a domain tells of, with its record.
struct ClientEndpoint {
  std::string url;  ///< `https://host:port`
  SrvRecord record;
};

/// By the SRV records etcd-client-ssl and etcd-client. Errors: what both look-ups said.
Result<std::vector<ClientEndpoint>> client_endpoints_by_srv(SrvLookup& lookup,
                                                            const std::string& domain,
                                                            const std::string& suffix);

}  // namespace truss::discovery
