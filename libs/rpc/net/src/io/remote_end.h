#pragma once

#include <optional>
#include <string>

namespace truss::net {

/// Identifies the client of a server connection.
struct RemoteEnd {
  std::string address;  ///< `127.0.0.1:40112`, `[::1]:40112`, or `@` for a Unix socket
  /// The common name of the client's verified certificate, or nullopt if it presented none.
  std::optional<std::string> common_name = std::nullopt;
  bool secure = false;                ///< the connection uses TLS
  std::string certificate_name = {};  ///< see CallContext::certificate_name()
};

}  // namespace truss::net
