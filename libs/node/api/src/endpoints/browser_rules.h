#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "truss/net/http.h"

/// A web page can make its visitor's browser send requests to a member. Such requests are
/// recognized by their Origin header, or by a Host header with the page's own domain, which an
/// attacker has pointed at the member's address (DNS rebinding).
namespace truss::api {

/// Whether a --cors or --host-whitelist list contains `name` or allows everything.
bool allows(const std::vector<std::string>& list, std::string_view name);
/// Returns the host part of `host`, `host:port`, `[address]:port` or a URL.
std::string_view host_name(std::string_view authority);
/// Whether `host` is an IP address or `localhost`, which DNS rebinding cannot affect.
bool is_ip_or_localhost(std::string_view host);
/// Whether the request comes from a web page whose origin is neither in `cors` nor the member's own
/// address.
bool has_foreign_origin(const net::HttpRequest& request, const std::vector<std::string>& cors);

}  // namespace truss::api
