#include "truss/client/endpoint.h"

#include "truss/common/spelling.h"

namespace truss::client {

std::string dial_address(std::string_view endpoint) {
  std::string url = tidy_url(endpoint);
  if (url.starts_with("unix:") || url.starts_with("unixs:")) {
    url.erase(0, url.find(':') + 1);
    return "unix:" + url.substr(url.starts_with("//") ? 2 : 0);
  }
  const std::size_t scheme_end = url.find("://");
  if (scheme_end == std::string::npos) return url;
  url.erase(0, scheme_end + 3);
  const std::string authority = url.substr(0, url.find('/'));
  return authority.substr(authority.rfind('@') + 1);
}

std::optional<bool> scheme_wants_tls(std::string_view endpoint) {
  const std::string url = tidy_url(endpoint);
  if (url.starts_with("https://") || url.starts_with("unixs:")) return true;
  if (url.starts_with("http://")) return false;
  return std::nullopt;
}

}  // namespace truss::client
