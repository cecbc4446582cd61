#pragma once

#include <openssl/evp.h>

#include <memory>
#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::auth {

/// How a JSON web token may be signed (RFC 7518): `--auth-token=jwt,sign-method=…`.
struct SignMethod {
  enum class Family : std::uint8_t { kHmac, kRsa, kRsaPss, kEcdsa, kEd25519 };
  std::string_view name;  ///< `RS256`: the token's `alg`
  Family family;
  const EVP_MD* (*digest)();   ///< null for Ed25519
  int curve = 0;               ///< OpenSSL's number, ECDSA alone
  std::size_t half_bytes = 0;  ///< of a signature's r and s, ECDSA alone

  /// Null if there is none of that name.
  static const SignMethod* find(std::string_view name);
};

/// A key with the one method it signs and verifies by, whatever a token claims. Immutable.
/// Thread: any.
class JwtKey {
 public:
  /// From the files' texts; `public_pem` (public key or certificate) alone verifies only. For HMAC
  /// `private_pem` is the secret itself, as it stands in the file.
  /// *Errors:* etcd's: missing, mismatching keys; keys of another kind than the method's.
  static Result<JwtKey> make(const SignMethod& method, std::string_view public_pem,
                             std::string_view private_pem);

  const SignMethod& method() const { return *method_; }
  /// False: this member has but the public key.
  bool can_sign() const { return can_sign_; }
  /// The signature's raw bytes as JWT wants them (ECDSA: r and s).
  Result<std::string> sign(std::string_view text) const;
  bool verify(std::string_view text, std::string_view signature) const;

 private:
  JwtKey() = default;
  std::string hmac(std::string_view text) const;

  const SignMethod* method_ = nullptr;
  std::shared_ptr<EVP_PKEY> key_;
  std::string secret_;  // HMAC
  bool can_sign_ = false;
};

}  // namespace truss::auth
