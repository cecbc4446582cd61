#pragma once

#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::auth {

inline constexpr int kMinBcryptCost = 4;
inline constexpr int kMaxBcryptCost = 31;
inline constexpr int kDefaultBcryptCost = 10;
/// bcrypt looks at no more.
inline constexpr std::size_t kMaxPasswordBytes = 72;

/// Whether a password can be hashed. *Errors:* Go's own, for one above 72 bytes.
Result<> check_password(std::string_view password);

/// The bcrypt hash of a password, 60 characters as Go writes them: `$2a$`, cost, salt, digest. The
/// salt comes from the kernel. Takes some 2^cost / 20 000 seconds.
/// `cost`: [4, 31]; smaller ones become 10, as with Go.
/// *Errors:* those of check_password().
Result<std::string> hash_password(std::string_view password, int cost);

/// Whether the password has this hash, whatever the letter of its version. Takes as long as to
/// hash; a text that is no hash fails at once.
bool password_matches(std::string_view hash, std::string_view password);

}  // namespace truss::auth
