#pragma once

#include <string>

namespace truss::proxy {

/// The address at which a member serves clients.
struct Endpoint {
  std::string address;  ///< `127.0.0.1:2379`, `unix:/path`
  bool secure = false;  ///< whether the connection uses TLS
};

/// Parses `127.0.0.1:2379`, `http://…`, `https://…`, `unix://…` or `unixs://…`. If `text` has no
/// scheme, `secure` decides whether TLS is used.
Endpoint parse_endpoint(const std::string& text, bool secure);

}  // namespace truss::proxy
