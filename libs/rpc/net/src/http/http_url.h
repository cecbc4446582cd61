#pragma once

#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::net {

/// The parts of an `http://` URL that a request needs.
struct HttpUrl {
  bool tls = false;
  std::string host;       ///< name or address, IPv6 without brackets; `unix:` and a socket's path
  std::string port;       ///< decimal, 1 to 65535; of a unix socket: none
  std::string authority;  ///< for the Host field: as written
  std::string target;     ///< path and query, at least `/`
};

/// Takes http and https, without a user part, and unix as etcd's members do: in
/// `unix://localhost:1` the socket's path, relative to the working directory, is `localhost:1`. A
/// fragment is dropped.
/// Errors: kInvalidArgument saying what is wrong, without the URL.
Result<HttpUrl> parse_http_url(std::string_view text);

}  // namespace truss::net
