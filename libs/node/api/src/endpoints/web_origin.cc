#include "truss/api/web_origin.h"

#include <arpa/inet.h>

#include <algorithm>

#include "truss/api/http_text.h"
#include "truss/common/spelling.h"
#include "truss/common/url.h"

namespace truss::api {

std::string_view host_name(std::string_view authority) {
  return split_host_port(split_url(authority).rest).host;
}

bool is_ip_or_localhost(std::string_view host) {
  const std::string text(host);
  in6_addr address{};
  return text.empty() || equals_ignoring_case(text, "localhost") ||
         inet_pton(AF_INET, text.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, text.c_str(), &address) == 1;
}

bool has_host(const std::vector<std::string>& urls, std::string_view host) {
  return std::ranges::any_of(
      urls, [host](const std::string& url) { return equals_ignoring_case(host_name(url), host); });
}

bool lists_origin(const std::vector<std::string>& cors, std::string_view origin) {
  // Browsers omit the default port, but --cors requires a port.
  const std::string with_port =
      std::string(origin) + (origin.starts_with("https:") ? ":443" : ":80");
  return std::ranges::any_of(cors, [&](const std::string& item) {
    return item == "*" || equals_ignoring_case(item, origin) ||
           equals_ignoring_case(item, with_port);
  });
}

bool is_from_other_origin(const net::HttpRequest& request,
                          const std::vector<std::string>& advertised_urls) {
  const std::string_view origin = request.header("origin");
  if (origin.empty()) return false;
  if (!equals_ignoring_case(split_url(origin).rest, request.header("host"))) return true;
  const std::string_view host = host_name(origin);
  return !request.secure && !is_ip_or_localhost(host) && !has_host(advertised_urls, host);
}

bool reject_web_page_at_peer_port(const net::HttpRequest& request, net::HttpReply& reply) {
  if (request.header("origin").empty()) return false;
  // Do not use 403, which tells a member that it was removed from the cluster.
  http_error(reply, 400, "the peer port does not accept requests from web pages (Origin header)");
  return true;
}

}  // namespace truss::api
