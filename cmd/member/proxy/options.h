#pragma once

#include "proxy/command.h"
#include "truss/common/log.h"
#include "truss/discovery/srv_cluster.h"
#include "truss/net/server.h"
#include "truss/net/tls.h"
#include "truss/proxy/gateway.h"
#include "truss/proxy/grpc_proxy.h"

namespace truss::member {

/// Looks up the endpoints in the SRV records of --discovery-srv. The result is empty if the flag is
/// not set or no usable endpoint was found. Errors: DNS failures.
Result<std::vector<discovery::ClientEndpoint>> discovered_endpoints(const ProxyFlags& flags,
                                                                    Logger& logger);

Result<proxy::GatewayOptions> gateway_options(
    const ProxyFlags& flags, const std::vector<discovery::ClientEndpoint>& discovered);

/// The settings of `grpc-proxy start`. Certificates are named here and loaded later.
struct GrpcProxySettings {
  proxy::GrpcProxyOptions proxy;
  net::ServerOptions net;
  std::string listen_address;
  std::string metrics_url;  ///< empty: none
  net::TlsOptions members;  ///< for connections to members
  net::TlsOptions clients;  ///< for connections from clients; empty means no TLS
  bool auto_tls = false;
  std::string data_dir;
  std::uint64_t self_signed_years = 1;
};
Result<GrpcProxySettings> grpc_proxy_settings(
    const ProxyFlags& flags, const std::vector<discovery::ClientEndpoint>& discovered);

}  // namespace truss::member
