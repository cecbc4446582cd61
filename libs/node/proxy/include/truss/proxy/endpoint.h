#pragma once

#include <string>

namespace truss::proxy {

/// Where a member serves clients.
struct Endpoint {
  std::string address;  ///< `127.0.0.1:2379`, `unix:/path`
  bool secure = false;  ///< speaks TLS
};

/// `127.0.0.1:2379`, `http://…`, `https://…`, `unix://…`, `unixs://…`; without a scheme `secure`
/// decides.
Endpoint parse_endpoint(const std::string& text, bool secure);

}  // namespace truss::proxy
