#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "truss/net/http.h"

/// A web page can make its visitor's browser send requests to a member. They give themselves away
/// by the field Origin, or by a Host that is the page's own name, pointed at the member's address
/// (DNS rebinding).
namespace truss::api {

/// Whether a list of --cors or --host-whitelist has `name`, or stands for all.
bool allows(const std::vector<std::string>& list, std::string_view name);
/// The host in `host`, `host:port`, `[address]:port` or a URL.
std::string_view host_name(std::string_view authority);
/// An address or `localhost`: nobody else's DNS decides where it leads.
bool is_beyond_dns(std::string_view host);
/// Whether it comes from a page that is neither among `cors` nor at the member's own address.
bool has_foreign_origin(const net::HttpRequest& request, const std::vector<std::string>& cors);

}  // namespace truss::api
