#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "truss/net/http.h"

/// Decides which web pages may use a server. A browser names the page in the Origin header of every
/// POST, every WebSocket handshake, and every read from another origin. Thread: any.
namespace truss::api {

/// Returns the host part of `host`, `host:port`, `[address]:port` or a URL.
std::string_view host_name(std::string_view authority);

/// Whether `host` is an IP address or `localhost`, which DNS rebinding cannot affect.
bool is_ip_or_localhost(std::string_view host);

/// Whether one of `urls` has this host.
bool has_host(const std::vector<std::string>& urls, std::string_view host);

/// Whether `cors` names `origin`, or is `*`. An empty list names no origin.
bool lists_origin(const std::vector<std::string>& cors, std::string_view origin);

/// Whether the request comes from a web page whose origin is not the server's own. WebSocket
/// libraries send the address that they connect to as the origin. Without TLS, so does a page whose
/// domain has been pointed at the server (DNS rebinding). That address therefore counts only if it
/// is an IP address, `localhost`, or a host of `advertised_urls`.
bool is_from_other_origin(const net::HttpRequest& request,
                          const std::vector<std::string>& advertised_urls);

/// Rejects the request and returns true if it has any origin, because no web page may use the peer
/// port.
bool reject_web_page_at_peer_port(const net::HttpRequest& request, net::HttpReply& reply);

}  // namespace truss::api
