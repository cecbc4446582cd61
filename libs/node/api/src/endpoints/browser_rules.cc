#include "endpoints/browser_rules.h"

#include <arpa/inet.h>

#include <algorithm>

#include "truss/common/spelling.h"
#include "truss/common/url.h"
#include "truss/net/http_text.h"

namespace truss::api {

bool allows(const std::vector<std::string>& list, std::string_view name) {
  return list.empty() || std::any_of(list.begin(), list.end(), [&](const auto& item) {
           return item == "*" || equals_ignoring_case(item, name);
         });
}

std::string_view host_name(std::string_view authority) {
  return split_host_port(split_url(authority).rest).host;
}

bool is_ip_or_localhost(std::string_view host) {
  const std::string text(host);
  in6_addr address{};
  return text.empty() || text == "localhost" || inet_pton(AF_INET, text.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, text.c_str(), &address) == 1;
}

bool has_foreign_origin(const net::HttpRequest& request, const std::vector<std::string>& cors) {
  const std::string_view origin = request.header("origin");
  if (origin.empty() || allows(cors, origin)) return false;
  // Browsers omit the default port, but --cors requires a port.
  if (allows(cors, std::string(origin) + (origin.starts_with("https:") ? ":443" : ":80")))
    return false;
  // WebSocket libraries send the server's own address as the origin.
  return !equals_ignoring_case(split_url(origin).rest, request.header("host"));
}

}  // namespace truss::api
