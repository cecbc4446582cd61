#pragma once

#include <cstdint>
#include <string>

namespace truss::auth {

/// On whose behalf a request comes. etcd's `auth.AuthInfo`.
struct AuthInfo {
  std::string user;
  /// The auth revision that the token was given at; 0 if the token names none (simple tokens): it
  /// stands for the revision of the moment when the request is looked at.
  std::uint64_t revision = 0;

  friend bool operator==(const AuthInfo&, const AuthInfo&) = default;
};

}  // namespace truss::auth
