#include "truss/proxy/endpoint.h"

#include "truss/common/spelling.h"
#include "truss/common/url.h"

namespace truss::proxy {

Endpoint parse_endpoint(const std::string& text, bool secure) {
  const std::string url = tidy_url(text);
  const UrlParts parts = split_url(url);
  if (parts.scheme.empty()) return {url, secure};
  if (parts.is_unix()) return {"unix:" + std::string(parts.rest), parts.is_tls()};
  return {std::string(parts.authority), parts.is_tls()};
}

}  // namespace truss::proxy
