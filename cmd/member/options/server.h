#pragma once

#include <string>

#include "settings.h"
#include "truss/server/config.h"

namespace truss::member {

/// Fills in the server's configuration: cluster, timeouts, limits and maintenance. Invalid values
/// fail with etcd's messages.
Result<> set_server(Settings& settings, server::Config& config);

/// Returns the IPv4 address of the default route's interface, which is the address that other
/// machines most likely reach. Returns an empty string if there is no default route.
std::string default_host();

}  // namespace truss::member
