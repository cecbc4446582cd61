#pragma once

#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::auth {

inline constexpr int kMinBcryptCost = 4;
inline constexpr int kMaxBcryptCost = 31;
inline constexpr int kDefaultBcryptCost = 10;
/// bcrypt uses only this many bytes of a password.
inline constexpr std::size_t kMaxPasswordBytes = 72;

/// Checks that a password can be hashed. Errors: Go's error for a password over 72 bytes.
Result<> check_password(std::string_view password);

/// Returns the bcrypt hash of a password in Go's 60-character format: `$2a$`, cost, salt, digest.
/// The salt is random. Hashing takes about 2^cost / 20,000 seconds. `cost` ranges from 4 to 31. As
/// in Go, a smaller value is replaced by 10.
/// Errors: as for check_password().
Result<std::string> hash_password(std::string_view password, int cost);

/// Whether `password` matches `hash`, which may have any bcrypt version letter. This takes as long
/// as hashing, except that a malformed hash fails immediately.
bool password_matches(std::string_view hash, std::string_view password);

}  // namespace truss::auth
