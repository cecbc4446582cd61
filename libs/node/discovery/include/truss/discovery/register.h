#pragma once

#include <functional>
#include <string>
#include <vector>

#include "truss/client/client.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/log.h"

namespace truss::discovery {

/// A member that bootstraps a new cluster and does not know the other initial members yet.
struct InitialMember {
  std::string id;    ///< member ID in hexadecimal
  std::string urls;  ///< the member's name and peer URLs: `name=url,…`
};

/// Sleeps for the given time. Returns false if the program should stop instead of retrying.
using Pause = std::function<bool(Duration)>;

/// An existing cluster that serves as the registry in which the initial members register.
struct RegistryCluster {
  std::vector<std::string> endpoints;  ///< at least one
  std::string token;                   ///< identifies the new cluster
  client::ClientOptions client;
  std::string user;  ///< user to authenticate as; empty: no authentication
  std::string password;
};

/// Registers the member and blocks until the expected number of members has registered.
/// Returns: all initial members, in the format of `--initial-cluster`.
/// Errors: the cluster size is not set; the cluster is already full; `pause` returned false.
/// *Source:* etcd's v3discovery package, which uses the same keys.
Result<std::string> join_by_cluster(const RegistryCluster& where, const InitialMember& self,
                                    Clock& clock, Logger& logger, const Pause& pause);

/// Does the same as join_by_cluster(), but through the v2 API of a discovery service.
/// \param url  `http://host/v2/keys/…/TOKEN`
/// \param proxy  URL of an HTTP proxy; empty for a direct connection
Result<std::string> join_by_url(const std::string& url, const std::string& proxy,
                                const InitialMember& self, Clock& clock, Logger& logger,
                                const Pause& pause);

}  // namespace truss::discovery
