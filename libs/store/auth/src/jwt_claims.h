#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jwt_key.h"
#include "truss/auth/auth_info.h"
#include "truss/common/clock.h"

/// JSON web tokens with etcd's claims: `exp`, `revision`, `username`. Source: server/auth/jwt.go.
namespace truss::auth {

/// What a verified token says.
struct JwtClaims {
  AuthInfo who;
  std::optional<std::int64_t> expires;  ///< seconds since 1970; none: never
};

/// The token, signed. *Errors:* the key's.
Result<std::string> make_jwt(const JwtKey& key, const AuthInfo& who, std::int64_t expires);

/// What the token says, if the key signed it by its own method and its time is now; else nothing.
std::optional<JwtClaims> read_jwt(const JwtKey& key, std::string_view token, WallTime now);

}  // namespace truss::auth
