#include "tls/cipher_suites.h"

#include <algorithm>
#include <string_view>

#include "truss/common/bytes.h"
#include "truss/common/check.h"
#include "truss/net/tls.h"

namespace truss::net {
namespace {

/// What Go's crypto/tls has, and the two that etcd took before Go renamed them.
constexpr std::string_view kGoNames[] = {
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_RC4_128_SHA",
};

/// OpenSSL's name; empty for one that it doesn't have, or that TLS 1.3 has on its own.
std::string openssl_name(std::string name) {
  if (name.ends_with("CHACHA20_POLY1305")) name += "_SHA256";
  const std::string_view found = OPENSSL_cipher_name(name.c_str());
  return found == "(NONE)" || found.starts_with("TLS_") ? "" : std::string(found);
}

}  // namespace

Result<> check_cipher_suite(const std::string& name) {
  if (std::find(std::begin(kGoNames), std::end(kGoNames), name) != std::end(kGoNames)) return {};
  return fail(Code::kInvalidArgument, "unexpected TLS cipher suite " + truss::quoted(name));
}

Result<> set_cipher_suites(SSL_CTX* ssl, const std::vector<std::string>& names) {
  if (names.empty()) {
    // Go leaves those out that OpenSSL has with CBC and SHA-2, and key exchange by RSA, which lets
    // whoever gets the key read what was recorded before. By name both can be had.
    const bool chosen = SSL_CTX_set_cipher_list(ssl, "DEFAULT:!SHA256:!SHA384:!kRSA") == 1;
    TRUSS_CHECK(chosen, "OpenSSL has none of its default cipher suites");
    return {};
  }
  std::string list;
  for (const std::string& name : names) {
    TRUSS_TRY(check_cipher_suite(name));
    const std::string known = openssl_name(name);
    if (!known.empty()) list += (list.empty() ? "" : ":") + known;
  }
  // With suites of TLS 1.3 alone, or of the past, that version is what is left.
  if (list.empty()) {
    SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION);
    return {};
  }
  if (SSL_CTX_set_cipher_list(ssl, list.c_str()) == 1) return {};
  return fail(Code::kInvalidArgument, "OpenSSL has none of the TLS cipher suites: " + list);
}

}  // namespace truss::net
