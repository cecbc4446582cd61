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

/// The claims of a verified token.
struct JwtClaims {
  AuthInfo who;
  /// Unix time in seconds; nullopt if the token never expires.
  std::optional<std::int64_t> expires;
};

/// Creates a signed token. Errors: as for JwtKey::sign().
Result<std::string> make_jwt(const JwtKey& key, const AuthInfo& who, std::int64_t expires);

/// Returns the rejection of a token that has expired at `expires`, in Unix seconds.
Error expired_jwt(std::int64_t expires, WallTime now);

/// Returns the token's claims if it was signed by `key` with the key's signing method and is valid
/// at `now`. Errors: each cause has its own code. The message is for the log, and quotes no part of
/// the token.
Result<JwtClaims> read_jwt(const JwtKey& key, std::string_view token, WallTime now);

}  // namespace truss::auth
