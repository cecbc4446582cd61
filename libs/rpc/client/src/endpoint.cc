#include "truss/client/endpoint.h"

#include "truss/common/spelling.h"
#include "truss/common/url.h"

namespace truss::client {

std::string dial_address(std::string_view endpoint) {
  std::string url = tidy_url(endpoint);
  if (url.starts_with("unix:") || url.starts_with("unixs:")) {
    url.erase(0, url.find(':') + 1);
    return "unix:" + url.substr(url.starts_with("//") ? 2 : 0);
  }
  const UrlParts parts = split_url(url);
  if (parts.scheme.empty()) return url;
  const std::string_view authority = parts.rest.substr(0, parts.rest.find('/'));
  return std::string(authority.substr(authority.rfind('@') + 1));
}

std::optional<bool> scheme_wants_tls(std::string_view endpoint) {
  const std::string url = tidy_url(endpoint);
  if (url.starts_with("https://") || url.starts_with("unixs:")) return true;
  if (url.starts_with("http://")) return false;
  return std::nullopt;
}

}  // namespace truss::client
