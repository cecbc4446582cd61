#pragma once

#include <string>
#include <string_view>

#include "http/http_url.h"
#include "truss/common/error.h"

namespace truss::net {

/// An HTTP proxy on a request's way.
struct HttpProxy {
  std::string host;
  std::string port;
  std::string authorization;  ///< for its field; empty: none
};

/// `http://[user:password@]host[:port]`, also without the scheme.
/// Errors: kInvalidArgument.
Result<HttpProxy> parse_http_proxy(std::string_view text);

/// What asks the proxy for a connection to `url`, for TLS to go through.
std::string connect_request(const HttpProxy& proxy, const HttpUrl& url);

}  // namespace truss::net
