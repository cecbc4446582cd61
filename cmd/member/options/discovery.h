#pragma once

#include <string>
#include <vector>

#include "settings.h"
#include "truss/discovery/register.h"
#include "truss/net/tls.h"

namespace truss::member {

/// How a new member finds the other initial members when `--initial-cluster` does not list them. At
/// most one discovery method is set.
struct DiscoveryOptions {
  std::string srv_domain;  ///< for DNS discovery
  std::string srv_suffix;
  std::string url;                   ///< for v2 discovery
  std::string proxy;                 ///< HTTP proxy for v2 discovery; empty if none
  discovery::RegistryCluster where;  ///< for v3 discovery, if it has endpoints
  net::TlsOptions tls;               ///< for v3 discovery; used only if `secure` is set
  bool secure = false;

  bool enabled() const { return !srv_domain.empty() || !url.empty() || !where.endpoints.empty(); }
};

/// Reads the discovery settings. Invalid combinations fail with etcd's error messages.
Result<DiscoveryOptions> discovery_options(const Settings& settings);

}  // namespace truss::member
