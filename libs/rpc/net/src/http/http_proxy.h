#pragma once

#include <string>
#include <string_view>

#include "http/http_url.h"
#include "truss/common/error.h"

namespace truss::net {

/// The HTTP proxy that a request is sent through.
struct HttpProxy {
  std::string host;
  std::string port;
  std::string authorization;  ///< value of the Proxy-Authorization header, or empty
};

/// Parses `http://[user:password@]host[:port]`. The scheme is optional. Errors: kInvalidArgument.
Result<HttpProxy> parse_http_proxy(std::string_view text);

/// Returns the CONNECT request that asks the proxy for a tunnel to `url`, for use with TLS.
std::string connect_request(const HttpProxy& proxy, const HttpUrl& url);

}  // namespace truss::net
