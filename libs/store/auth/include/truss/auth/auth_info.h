#pragma once

#include <cstdint>
#include <string>

namespace truss::auth {

/// The user that a request is made for. Corresponds to etcd's `auth.AuthInfo`.
struct AuthInfo {
  std::string user;
  /// The auth revision at which the token was issued. Simple tokens carry no revision and use 0,
  /// which means the revision that is current when the request is checked.
  std::uint64_t revision = 0;

  friend bool operator==(const AuthInfo&, const AuthInfo&) = default;
};

}  // namespace truss::auth
