#include "truss/proxy/endpoint.h"

#include <algorithm>

#include "truss/common/spelling.h"

namespace truss::proxy {

Endpoint parse_endpoint(const std::string& text, bool secure) {
  const std::string url = tidy_url(text);
  const std::size_t end = url.find("://");
  if (end == std::string::npos) return {url, secure};
  const std::string scheme = url.substr(0, end);
  std::string rest = url.substr(end + 3);
  if (scheme.starts_with("unix")) return {"unix:" + rest, scheme == "unixs"};
  rest.erase(std::min(rest.find('/'), rest.size()));
  return {rest, scheme == "https"};
}

}  // namespace truss::proxy
