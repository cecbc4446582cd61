#pragma once

#include <openssl/evp.h>

#include <memory>
#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::auth {

/// A JWT signing method (RFC 7518), as selected by `--auth-token=jwt,sign-method=…`.
struct SignMethod {
  enum class Family : std::uint8_t { kHmac, kRsa, kRsaPss, kEcdsa, kEd25519 };
  std::string_view name;  ///< the token's `alg` value, such as `RS256`
  Family family;
  const EVP_MD* (*digest)();   ///< null for Ed25519
  int curve = 0;               ///< OpenSSL's curve ID (ECDSA only)
  std::size_t half_bytes = 0;  ///< size of each of the values r and s (ECDSA only)

  /// Returns the method called `name`, or null if there is none.
  static const SignMethod* find(std::string_view name);
};

/// A key bound to one signing method. The key always uses that method, regardless of the algorithm
/// that a token claims. Immutable. Thread: any.
class JwtKey {
 public:
  /// Creates a key from the contents of the key files. With only `public_pem` (a public key or a
  /// certificate), the key can verify but not sign. For HMAC, `private_pem` is the raw secret.
  /// Errors: a key is missing or the keys do not match (with etcd's texts), or the key type does
  /// not suit the method.
  static Result<JwtKey> make(const SignMethod& method, std::string_view public_pem,
                             std::string_view private_pem);

  const SignMethod& method() const { return *method_; }
  /// Returns the raw signature in JWT's format. For ECDSA, that is r followed by s.
  Result<std::string> sign(std::string_view text) const;
  bool verify(std::string_view text, std::string_view signature) const;

 private:
  JwtKey() = default;
  std::string hmac(std::string_view text) const;

  const SignMethod* method_ = nullptr;
  std::shared_ptr<EVP_PKEY> key_;
  std::string secret_;  // used only for HMAC
  bool can_sign_ = false;
};

}  // namespace truss::auth
