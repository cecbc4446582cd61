#pragma once

#include <functional>
#include <string>
#include <vector>

#include "truss/client/client.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/log.h"

namespace truss::discovery {

/// Who is to found a cluster with others that it doesn't know yet.
struct InitialMember {
  std::string id;    ///< in hex
  std::string urls;  ///< `name=url,…`
};

/// Sleeps. Returns: false if the program is to stop instead.
using Pause = std::function<bool(Duration)>;

/// An existing cluster in which the founders write themselves down.
struct RegistryCluster {
  std::vector<std::string> endpoints;  ///< at least one
  std::string token;                   ///< names the cluster to be
  client::ClientOptions client;
  std::string user;  ///< empty: nobody logs in
  std::string password;
};

/// Enters the founder and waits until there are as many as were wanted.
/// Returns: all of them, as `--initial-cluster` has it.
/// Errors: nobody has said how many; they are complete without this one; the pause was cut short.
/// *Source:* etcd v3discovery, whose keys these are.
Result<std::string> join_by_cluster(const RegistryCluster& where, const InitialMember& founder,
                                    Clock& clock, Logger& logger, const Pause& pause);

/// Likewise by the v2 API of a discovery service.
/// \param url  `http://host/v2/keys/…/TOKEN`  \param proxy  an HTTP proxy's; empty: none
Result<std::string> join_by_url(const std::string& url, const std::string& proxy,
                                const InitialMember& founder, Clock& clock, Logger& logger,
                                const Pause& pause);

}  // namespace truss::discovery
