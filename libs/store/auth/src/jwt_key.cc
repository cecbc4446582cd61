#include "jwt_key.h"

#include <openssl/bn.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <array>

#include "truss/common/pem.h"

namespace truss::auth {
namespace {

using Family = SignMethod::Family;

constexpr std::array<SignMethod, 13> kMethods = {{
    {"HS256", Family::kHmac, EVP_sha256},
    {"HS384", Family::kHmac, EVP_sha384},
    {"HS512", Family::kHmac, EVP_sha512},
    {"RS256", Family::kRsa, EVP_sha256},
    {"RS384", Family::kRsa, EVP_sha384},
    {"RS512", Family::kRsa, EVP_sha512},
    {"PS256", Family::kRsaPss, EVP_sha256},
    {"PS384", Family::kRsaPss, EVP_sha384},
    {"PS512", Family::kRsaPss, EVP_sha512},
    {"ES256", Family::kEcdsa, EVP_sha256, NID_X9_62_prime256v1, 32},
    {"ES384", Family::kEcdsa, EVP_sha384, NID_secp384r1, 48},
    {"ES512", Family::kEcdsa, EVP_sha512, NID_secp521r1, 66},
    {"EdDSA", Family::kEd25519, nullptr},
}};

template <auto Free>
struct Freer {
  template <class T>
  void operator()(T* object) const {
    Free(object);
  }
};
using Certificate = std::unique_ptr<X509, Freer<X509_free>>;
using Context = std::unique_ptr<EVP_MD_CTX, Freer<EVP_MD_CTX_free>>;
using EcSignature = std::unique_ptr<ECDSA_SIG, Freer<ECDSA_SIG_free>>;
using Number = std::unique_ptr<BIGNUM, Freer<BN_free>>;

using KeyDecoder = EVP_PKEY* (*)(const unsigned char* der, long size);

EVP_PKEY* decode_private_key(const unsigned char* der, long size) {
  return d2i_AutoPrivateKey(nullptr, &der, size);
}

/// Accepts a PKIX public key, a certificate or a PKCS #1 public key.
EVP_PKEY* decode_public_key(const unsigned char* der, long size) {
  const unsigned char* at = der;
  if (EVP_PKEY* key = d2i_PUBKEY(nullptr, &at, size)) return key;
  at = der;
  if (const Certificate certificate{d2i_X509(nullptr, &at, size)}) {
    return X509_get_pubkey(certificate.get());
  }
  return d2i_PublicKey(EVP_PKEY_RSA, nullptr, &der, size);
}

/// Returns the first key in `pem`, or null. Like etcd's JWT library, it ignores the blocks' labels.
std::shared_ptr<EVP_PKEY> first_key(std::string_view pem, KeyDecoder decode) {
  for (const PemBlock& block : decode_pem(pem).blocks) {
    EVP_PKEY* const key = decode(reinterpret_cast<const unsigned char*>(block.bytes.data()),
                                 static_cast<long>(block.bytes.size()));
    ERR_clear_error();
    if (key != nullptr) return {key, EVP_PKEY_free};
  }
  return nullptr;
}

int key_type(const SignMethod& method) {
  switch (method.family) {
    case Family::kEcdsa:
      return EVP_PKEY_EC;
    case Family::kEd25519:
      return EVP_PKEY_ED25519;
    default:
      return EVP_PKEY_RSA;
  }
}

int curve_of(const EVP_PKEY* key) {
  std::array<char, 64> name{};
  if (EVP_PKEY_get_group_name(key, name.data(), name.size(), nullptr) != 1) return 0;
  return OBJ_txt2nid(name.data());
}

Result<> check_kind(const SignMethod& method, const std::shared_ptr<EVP_PKEY>& key,
                    std::string_view which) {
  const std::string name(method.name);
  if (key == nullptr) {
    return fail(Code::kInvalidArgument,
                std::string(which) +
                    " does not contain a PEM-encoded key; the key must have no password, and must "
                    "not be in OpenSSH's format");
  }
  if (EVP_PKEY_get_base_id(key.get()) != key_type(method) ||
      (method.curve != 0 && curve_of(key.get()) != method.curve)) {
    return fail(Code::kInvalidArgument,
                std::string(which) + " has the wrong key type for signing method " + name);
  }
  return {};
}

bool set_padding(const SignMethod& method, EVP_PKEY_CTX* context, int salt_length) {
  return method.family != Family::kRsaPss ||
         (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
          EVP_PKEY_CTX_set_rsa_pss_saltlen(context, salt_length) == 1);
}

const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* bytes_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

/// Converts a DER signature to r followed by s, each `half` bytes long. Returns an empty string if
/// the signature is malformed.
std::string ecdsa_halves(const std::string& der, std::size_t half) {
  const unsigned char* at = bytes_of(der);
  const EcSignature signature(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
  std::string out(2 * half, '\0');
  const int width = static_cast<int>(half);
  if (!signature || BN_bn2binpad(ECDSA_SIG_get0_r(signature.get()), bytes_of(out), width) < 0 ||
      BN_bn2binpad(ECDSA_SIG_get0_s(signature.get()), bytes_of(out) + half, width) < 0) {
    return {};
  }
  return out;
}

/// Converts r followed by s to a DER signature. This is the inverse of ecdsa_halves().
std::string ecdsa_der(std::string_view halves, std::size_t half) {
  if (halves.size() != 2 * half) return {};
  const int width = static_cast<int>(half);
  Number r(BN_bin2bn(bytes_of(halves), width, nullptr));
  Number s(BN_bin2bn(bytes_of(halves) + half, width, nullptr));
  const EcSignature signature(ECDSA_SIG_new());
  if (!r || !s || !signature || ECDSA_SIG_set0(signature.get(), r.get(), s.get()) != 1) return {};
  static_cast<void>(r.release());  // `signature` now owns r and s
  static_cast<void>(s.release());
  unsigned char* der = nullptr;
  const int size = i2d_ECDSA_SIG(signature.get(), &der);
  std::string out(reinterpret_cast<char*>(der), size > 0 ? static_cast<std::size_t>(size) : 0);
  OPENSSL_free(der);
  return out;
}

}  // namespace

const SignMethod* SignMethod::find(std::string_view name) {
  for (const SignMethod& method : kMethods) {
    if (method.name == name) return &method;
  }
  return nullptr;
}

Result<JwtKey> JwtKey::make(const SignMethod& method, std::string_view public_pem,
                            std::string_view private_pem) {
  JwtKey key;
  key.method_ = &method;
  if (private_pem.empty() && (public_pem.empty() || method.family == Family::kHmac)) {
    return fail(Code::kInvalidArgument, "auth: missing key data");
  }
  key.can_sign_ = !private_pem.empty();
  if (method.family == Family::kHmac) {
    key.secret_ = private_pem;
    return key;
  }
  std::shared_ptr<EVP_PKEY> verify_key;
  if (!public_pem.empty()) {
    verify_key = first_key(public_pem, decode_public_key);
    TRUSS_TRY(check_kind(method, verify_key, "pub-key"));
  }
  if (!private_pem.empty()) {
    key.key_ = first_key(private_pem, decode_private_key);
    TRUSS_TRY(check_kind(method, key.key_, "priv-key"));
    if (verify_key && EVP_PKEY_eq(verify_key.get(), key.key_.get()) != 1) {
      return fail(Code::kInvalidArgument, "auth: public and private keys don't match");
    }
  } else {
    key.key_ = std::move(verify_key);
  }
  return key;
}

std::string JwtKey::hmac(std::string_view text) const {
  std::string out(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  HMAC(method_->digest(), secret_.data(), static_cast<int>(secret_.size()), bytes_of(text),
       text.size(), bytes_of(out), &size);
  out.resize(size);
  return out;
}

Result<std::string> JwtKey::sign(std::string_view text) const {
  if (!can_sign_) {
    return fail(Code::kUnknown, "auth: token signing attempted with verify-only key");
  }
  if (method_->family == Family::kHmac) return hmac(text);
  const Context context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  std::size_t size = static_cast<std::size_t>(EVP_PKEY_get_size(key_.get()));
  std::string out(size, '\0');
  if (!context ||
      EVP_DigestSignInit(context.get(), &options, method_->digest ? method_->digest() : nullptr,
                         nullptr, key_.get()) != 1 ||
      !set_padding(*method_, options, RSA_PSS_SALTLEN_DIGEST) ||
      EVP_DigestSign(context.get(), bytes_of(out), &size, bytes_of(text), text.size()) != 1) {
    ERR_clear_error();
    return fail(Code::kInternal,
                "failed to sign a token with method " + std::string(method_->name));
  }
  out.resize(size);
  return method_->half_bytes > 0 ? ecdsa_halves(out, method_->half_bytes) : out;
}

bool JwtKey::verify(std::string_view text, std::string_view signature) const {
  if (method_->family == Family::kHmac) {
    const std::string own = hmac(text);
    return own.size() == signature.size() &&
           CRYPTO_memcmp(own.data(), signature.data(), own.size()) == 0;
  }
  std::string der;
  if (method_->half_bytes > 0) signature = der = ecdsa_der(signature, method_->half_bytes);
  const Context context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  const bool good =
      context && !signature.empty() &&
      EVP_DigestVerifyInit(context.get(), &options, method_->digest ? method_->digest() : nullptr,
                           nullptr, key_.get()) == 1 &&
      set_padding(*method_, options, RSA_PSS_SALTLEN_AUTO) &&
      EVP_DigestVerify(context.get(), bytes_of(signature), signature.size(), bytes_of(text),
                       text.size()) == 1;
  ERR_clear_error();
  return good;
}

}  // namespace truss::auth
