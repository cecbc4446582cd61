#pragma once

#include <optional>
#include <string>

namespace truss::net {

/// Who is at the other end of a server's connection.
struct RemoteEnd {
  std::string address;  ///< `127.0.0.1:40112`, `[::1]:40112`, `@` for a unix peer
  /// Of its certificate, which was verified; nullopt: it showed none.
  std::optional<std::string> common_name = std::nullopt;
  bool secure = false;  ///< it speaks TLS
};

}  // namespace truss::net
